"""A storage array that stores nothing. Cinder still keeps all its records of volumes and attachments."""

from typing import Any

from cinder.volume import driver


class EmptyArray(driver.VolumeDriver):  # type: ignore[misc]
    def do_nothing(self, *args: Any, **kwargs: Any) -> None:
        pass

    check_for_setup_error = create_volume = delete_volume = do_nothing
    create_export = ensure_export = remove_export = terminate_connection = do_nothing

    def clone_image(self, *args: Any, **kwargs: Any) -> tuple[None, bool]:
        return None, True

    def initialize_connection(self, *args: Any, **kwargs: Any) -> dict[str, Any]:
        return {"driver_volume_type": "fibre_channel", "data": {"target_lun": 1}}

    def get_volume_stats(self, refresh: bool = False) -> dict[str, Any]:
        return {
            "volume_backend_name": "array",
            "vendor_name": "hostmonitor",
            "driver_version": "1",
            "storage_protocol": "FC",
            "total_capacity_gb": 10000,
            "free_capacity_gb": 10000,
            "reserved_percentage": 0,
        }
