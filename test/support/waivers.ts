/**
 * The two settings with which the matrix alone leads to a notification, as in the specification. Test
 * clouds have them unless a test is about fencing or disks.
 */
export const waivers = { fencing: { mode: 'none' }, vm_disks: 'shared' } as const;

/** The same as lines of hostmonitor.yaml. */
export const waiverLines = 'fencing: { mode: none }\nvm_disks: shared\n';
