/** The help of `npm run search`. */

export const usage = `Searches for stories in which the product harms somebody, on all cores.

  npm run search -- --pairs                    plays every fault alone, and every pair of faults
      --singles, --sample N                    only the single faults, only N fixed pairs, or both
      --singles --storage block|nfs            the single faults, as recommended for that storage
      --singles --defaults                     the single faults, with no word on fencing or disks
      --singles --migrations                   each host of a migration dies in each of its steps
      --verb NAME                              only the stories with this verb
      --first NAME, --cloud NAME               only the pairs that begin with it, or of that cloud
      --attended                               leaves out the unattended play of attended stories
      --part K/N                               only the Kth of N parts
      --auto-evacuate                          only the clouds with fencing, with evacuate_vms: auto
      --method M                               with this recovery method of Masakari, and three reserved hosts
      --unmarked                               with a VM that Masakari is set not to evacuate
      --mixed [--by-hand]                      with a local disk beside volumes, and evacuate_vms unless by hand
  npm run search -- --variants [FILE…]         plays kept stories with other seeds and times
  npm run search -- --failed [FOLDER…]         replays the failures of the last of those runs
  npm run search -- [--seed N] [--stories N]   plays random stories, and shrinks those that fail
      --serious                                counts all harms, but fails only on serious ones
      --blocking                               the same, for the harms that fail the gate
      --rates                                  counts all harms, and never fails
  npm run search -- FILE…                      replays stories. With one file it prints the log
  npm run search -- --kept                     replays those of stories/ and open-faults/, and
                                               compares their events with alert-trace.txt
      --record-trace                           writes that file anew
      --quick                                  only those of quick-stories.txt
  npm run search -- --choose-quick             writes that list anew, by the branches that each story takes
  npm run search -- --compare COMMIT           plays random stories on that commit and on the working
                                               tree, and lists those that got worse. It refuses
                                               a commit whose types do not fit today's simulator
      --seed N, --stories N, --kept, FILE…     chooses the stories. --variants plays the files' variants
      --whole-base                             plays the commit with its own simulator, not today's

It ends with N passed, N failed. A story fails if it shows a harm that has no excuse, and whose
cause is not in open-faults.ts. After several faults, a true page that comes twice or early is only
counted, and so are wrong minutes in the availability. Pairs and variants fail only on the harms of
isIntolerable.`;
