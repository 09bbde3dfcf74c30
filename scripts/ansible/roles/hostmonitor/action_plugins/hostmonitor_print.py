"""An action that prints its argument `text` as it is, for the operator to copy. `debug` would quote each line."""

from typing import Any

from ansible.plugins.action import ActionBase
from ansible.utils.display import Display


class ActionModule(ActionBase):  # type: ignore[misc, unused-ignore]
    _requires_connection = False

    def run(self, tmp: Any = None, task_vars: Any = None) -> dict[str, Any]:
        Display().display(str(self._task.args["text"]))
        return {"changed": False}
