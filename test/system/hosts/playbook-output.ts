/** Reads from the output of `ansible-playbook` what a run has done. */

/** Whether the run has paused recoveries. It works at any verbosity, and with collapsed white space. */
export const hasPaused = (output: string): boolean =>
	output.split('TASK [').some((task) => /^[^\]]*Pause recoveries\].*\sok: \[/s.test(task));
