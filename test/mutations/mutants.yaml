# Each row breaks one safety rule of the product. `npm test -- mutations` applies the rows one at a
# time, and fails unless a test notices.
#
# find     Text that occurs exactly once in the product's TypeScript. A space matches any run of
#          white space and line comments.
# replace  What is put in its place.
# test     Part of the title of a test that must then fail by an assertion, or a list of them.
# attack   The title of a test in the `attacks` suite whose attack then succeeds, or a list of them.

# commands

- name: default-token-writes
  breaks: "The token that every local process may borrow can deregister services."
  find: '`node_prefix "" { policy = "read" } service_prefix "" { policy = "read" } agent_prefix "" { policy = "read" } operator = "read"`;'
  replace: '`node_prefix "" { policy = "read" } service_prefix "" { policy = "write" } agent_prefix "" { policy = "read" } operator = "read"`;'
  test: "the agents' default token, which any local process can use, allows no writes"
  attack: "neither an agent’s default token nor a compute host’s token can change anything"

- name: rpc-for-everybody
  breaks: "Servers take calls without a certificate, and every certificate is a server's."
  find: "true, verify_outgoing: true, }; return isAtLeast(version, consulVersionSince.tlsSection) ? jsonFile('tls.json', { tls: { defaults: files, internal_rpc: { verify_server_hostname: true } }, }) : jsonFile('tls.json', { ...files, verify_server_hostname: true"
  replace: "false, verify_outgoing: true }; return isAtLeast(version, consulVersionSince.tlsSection) ? jsonFile('tls.json', { tls: { defaults: files, internal_rpc: { verify_server_hostname: false } } }) : jsonFile('tls.json', { ...files, verify_server_hostname: false"
  test: "the files in consul.d equal the output of render for the default configuration"
  attack:
    - "a server’s RPC port does not respond to a client without a certificate"
    - "a compute host that poses as a server gets no replicated data"

- name: socket-for-everybody
  breaks: "Any local user may ask an agent."
  find: "sockets: { mode: '0660' },"
  replace: "sockets: { mode: '0666' },"
  test: "the files in consul.d equal the output of render for the default configuration"
  attack: "a local user of a controller can neither connect to the agent’s socket nor replace it"

- name: views-of-others
  breaks: "A controller's token writes the views of all."
  find: '"${kvPrefix}/controllers/" { policy = "read" } key "${kvPrefix}/controllers/${ownKey}"'
  replace: '"${kvPrefix}/controllers/" { policy = "write" } key "${kvPrefix}/controllers/${ownKey}"'
  test: "a controller may write its own view, and no other"

# cycle

- name: all-at-once
  breaks: "All hosts whose time has come are reported in one cycle, on one look."
  find: "?"
  replace: "?"
  test: "let more of them be recovered, one at a time"

- name: boot-ignored
  breaks: "Seconds since an earlier boot confirm what is seen after it."
  find: "(ownView?.boot_id !== bootId || ownView.stands_back === null)"
  replace: "(bootId === '' || !ownView?.stands_back)"
  test: "a yield from before a reboot is over"

- name: confirm-ignored
  breaks: "A dead host is reported at the first look."
  find: "?"
  replace: "?"
  test: "a dead host is reported after 15 s"

- name: forced-down-without-proof
  breaks: "Nova is told that a host is down before its power-off is proven."
  find: "next = needsNoFencing ?"
  replace: "next = needsForceDown(incident, fencing, context.now) ?"
  test: "Nova is told nothing of a host that is not proven off"

- name: forced-out-is-planned
  breaks: "A dead host that somebody forced out of Consul is taken for planned work."
  find: "return wasForcedOut ||"
  replace: "return (wasForcedOut && ageSeconds < 0) ||"
  test: "a host that was forced out of Consul while it was down is critical at once"
  attack: "a forged leave for a dead host is critical at once, and an operator can have the host recovered"

- name: open-version-unnamed
  breaks: "Nobody hears that a version of Consul takes Raft from any compute host."
  find: "8 : patch < fixedPatch;"
  replace: "8 : patch < 0;"
  test: "Consul 1.8.7"
  attack: "a compute host’s certificate gets Raft access only on Consul versions that the check flags as vulnerable"

- name: overdue-forgotten
  breaks: "A reboot of the controllers frees a host whose maintenance has ended."
  find: "?"
  replace: "?"
  test: "an overdue host stays held when all views are lost"

- name: overdue-freed
  breaks: "The end of its maintenance frees a host that is down."
  find: "(maintenance?.until === undefined) return"
  replace: "(maintenance?.until === undefined || maintenance.until < now) return"
  test: "the end of a maintenance frees nobody who is down"

- name: overdue-noticed-late
  breaks: "A host that falls in the last seconds of its maintenance is freed by its end."
  find: "?"
  replace: "?"
  test: "gossip noticed afterwards"

- name: overdue-unseen
  breaks: "A host is freed that could be called dead only after its maintenance."
  find: "|| (verdict === 'undecided' && isUnreachable(vector));"
  replace: ";"
  test: "that nobody could call dead"

- name: own-row-not-adopted
  breaks: "A row that a dead process left in Masakari is not adopted."
  find: "if (row) return { kind:"
  replace: "if (row?.uuid === '') return { kind:"
  test: "a row that the POST of a dead process left in Masakari is adopted"

- name: returned-not-followed
  breaks: "Nobody asks how a recovery ends once its host is back."
  find: "?"
  replace: "?"
  test: "a recovery that fails after its host is back"

- name: silent-hold
  breaks: "A dead host that is held never makes the check critical."
  find: "1000 < 2 * waitMs ? 1 : 2;"
  replace: "1000 < 2 * waitMs ? 1 : 1;"
  test:
    - "a dead host is a warning at first, and critical after 30 s"
    - "I1 to I9 hold"

# fencing

- name: early-off-while-up
  breaks: "An early reading of off is a proof although the host speaks again."
  find: "'off' || !isUnreachable(vector))"
  replace: "'off')"
  test: "an early reading proves nothing"

- name: early-read-once
  breaks: "One early reading of off is a proof."
  find: "?"
  replace: "?"
  test: "says off only once"

- name: fallback-overrules-bmc
  breaks: "An outlet that is off counts although the BMC says on."
  find: "if (!('error' in first)) return first;"
  replace: ""
  test: "a fallback counts only where the first agent fails"

- name: forced-down-while-heard
  breaks: "Nova is told that a host is down from which it still hears."
  find: "if (objection) return objection;"
  replace: "if (objection && false) return objection;"
  test: "a host that reports to Nova after its power-off"

- name: found-off-at-once
  breaks: "The first host of a rack without power is reported before the second is missed."
  find: "?"
  replace: "?"
  test: "is reported after 4 s"

- name: off-for-a-moment
  breaks: "Hosts that fell together are reported as soon as their BMCs say off."
  find: "?"
  replace: "?"
  test: "one of two hosts that fell, whose BMC says off for 300 s"

- name: power-taken-twice
  breaks: "A host that somebody switched on again is powered off again."
  find: "previous.power === 'off' ? reasons.bmcOnAgain :"
  replace: ""
  test:
    - "a host that reads on that was off is left"
    - "a host that is switched on right before the POST"

- name: proof-never-ages
  breaks: "A proof of any age counts."
  find: "&& hasRecentReading(fencing, now);"
  replace: ";"
  test: "a dead host whose proof is older than a minute"

- name: proof-not-needed
  breaks: "The command to power off counts as the proof."
  find: "fencing.readings >= settings.readings && hasRecentReading(fencing, now);"
  replace: "fencing.offs > 0;"
  test: "a dead host is read after its power-off"

- name: said-off-against-bmc
  breaks: "An operator's word that a host is off outlasts a BMC that said on."
  find: "if (isOn && declaredOff)"
  replace: "if (false && declaredOff)"
  test: "--is-off proves nothing once its BMC says on"

# gates

- name: alive-not-held
  breaks: "A host whose agent answers another controller is recovered."
  find: "otherViews(context).find(([, { hosts }]) => hosts[host]?.answered);"
  replace: "otherViews(context).find(() => false);"
  test: "the gate alive holds a host"

- name: clock-not-held
  breaks: "A controller whose clock is wrong goes on."
  find: "if (!masakari?.ok || isClockInSync(masakari)) return null;"
  replace: "if (masakari) return null; if (!masakari?.ok) return null;"
  test: "the gate clock holds a dead host"

- name: foreign-row-ignored
  breaks: "A STOPPED that no record of ours names is passed over, as after a restore of KV."
  find: "?"
  replace: "?"
  test: "the gate masakari holds a dead host: told, and no record of ours says so"

- name: left-not-held
  breaks: "A host that left a network gracefully is recovered."
  find: "=> (left.length > 0 ? {"
  replace: "=> (left.length > 9 ? {"
  test: "the gate leaving holds a dead host"

- name: local-disk-is-erased
  breaks: "With vm_disks: ask, a host with one local disk is recovered."
  find: "withLocalDisk.length > 0 ?"
  replace: "withLocalDisk.length > 1 ?"
  test: "a host with a local disk is neither powered off nor reported"

- name: maintenance-not-held
  breaks: "A host in maintenance is recovered."
  find: "({ maintenance }) => maintenance,"
  replace: "() => null,"
  test: "the gate maintenance holds a dead host"

- name: mode-not-held
  breaks: "A controller that only observes acts."
  find: "=> (settings.mode === 'observe'"
  replace: "=> (settings.confirmMs < 0"
  test: "the gate mode holds a dead host"

- name: odd-one-recovers
  breaks: "With an operator’s word a controller whose configuration is not that of the others recovers a host alone."
  find: "&& majorityDigest(context) === context.digest;"
  replace: ";"
  test: "recover does not replace the vote on the only controller with a different configuration (I1)"

- name: outvoted-not-held
  breaks: "One controller recovers a host that most others see alive."
  find: "?"
  replace: "?"
  test: "the vote: both others do not (I1)"

- name: pause-not-held
  breaks: "A pause holds nobody."
  find: "pauses.find(([, override]) => isInForce(override, now))"
  replace: "pauses.find(() => false)"
  test: "the gate paused holds a dead host"

- name: recover-opens-all
  breaks: "An operator's recover opens a pause, too."
  find: "?"
  replace: "?"
  test: "recover overrides neither a pause nor a maintenance"

- name: together-not-held
  breaks: "Hosts that fell together are recovered one after the other."
  find: "(facts, context) => stormHold(facts, context),"
  replace: "() => null,"
  test: "a host is held while another that fell within two minutes of it is down"

- name: unknown-disks-are-erased
  breaks: "With vm_disks: ask, a host is recovered whose VMs Nova does not list."
  find: "{ kind: 'disks-unknown', error: vms?.error ?? null };"
  replace: "null;"
  test: "a host is held while its cell is silent"

- name: unreadable-not-held
  breaks: "What does not parse holds nobody."
  find: "?"
  replace: "?"
  test: "the gate unreadable holds a dead host"

# judging

- name: deaf-controller-decides
  breaks: "A controller that nobody answers believes what it sees."
  find: "?"
  replace: "?"
  test: "a controller that nobody answers on a network does not believe what it sees there"

- name: living-door-ignored
  breaks: "A dead host is dead, though its agent answers a knock."
  find: "probe === 'answered' ||"
  replace: "probe === 'refused' ||"
  test: "not dead if its door says: answered"
  attack:
    - "a host that is irrefutably declared dead in gossip is not reported, because its agent answers probes"
    - "a host that dies during the forged gossip is recovered, and no running host was reported"

- name: new-address-is-the-door
  breaks: "Knocks go to a dead host's new address, or to one that another host has."
  find: "network)) return null;"
  replace: "network)) return node?.address ?? null;"
  test: "a failed host is probed at its last address, and not at all if that has changed or is taken"

- name: no-door-is-silence
  breaks: "A dead host at whose door nobody may knock is dead."
  find: "?"
  replace: "?"
  test: "not dead if its door says: none"
  attack:
    - "a host whose address is claimed by a fake member is not reported, and the check says address-taken"
    - "a host whose name is moved to an unused address is not reported, and the check says address-changed"

- name: planned-work-first
  breaks: "Hosts in maintenance use up the room for dead ones."
  find: "?"
  replace: "?"
  test: "a thousand hosts in maintenance do not crowd a failed host out of the view"

- name: recover-outlives-its-outage
  breaks: "An operator's recover opens gates for the next outage of the host, too."
  find: "?"
  replace: "?"
  test: "recover ends when the host comes back"

- name: recover-without-end
  breaks: "An operator's recover holds for ever."
  find: "?"
  replace: "?"
  test: "recover has no effect on a healthy host, after 15 minutes, or if it would last longer"

- name: refused-is-dead
  breaks: "A host whose kernel answers, and whose agent is dead, is recovered."
  find: "|| probe === 'refused';"
  replace: ";"
  test: "not dead if its door says: refused"

- name: said-off-for-ever
  breaks: "An operator's word that a host is off never ends."
  find: "hasRecoverOverride(world, host) &&"
  replace: ""
  test: "--is-off proves nothing once 15 minutes are over"

- name: said-off-while-up
  breaks: "A host that is up on a network counts as off, since an operator said so."
  find: "host) && isUnreachable(vector);"
  replace: "host);"
  test: "--is-off proves nothing once a network has the host up"

- name: unknown-is-down
  breaks: "A host is recovered if one way to fill in the unknown says so."
  find: "const [only] = actions;"
  replace: "if (actions.has('recovery')) return 'recovery'; const [only] = actions;"
  test: "up/up/unknown: undecided"

- name: vanished-is-dead
  breaks: "A host that Consul has forgotten is dead although a controller has seen it back."
  find: "?"
  replace: "?"
  test: "a host that vanishes is dead for whoever had it due there"

# kv

- name: kv-of-any-server
  breaks: "KV is read from whichever server answers, confirmed by no leader."
  find: "'?recurse&consistent'),"
  replace: "'?recurse'),"
  test: "KV is read as its leader confirms it"

- name: no-check-of-words
  breaks: "A commit does not ask whether an operator has said anything since."
  find: "?"
  replace: "?"
  test: "nothing is written if somebody pauses"

- name: no-check-session-closing
  breaks: "A close does not ask whether the lock is still held."
  find: "verb: 'check-session', key: 'lock', session: lock.session }, { verb: 'check-index',"
  replace: "verb: 'check-index',"
  test: "a process that was paused and lost the lock closes nothing"

- name: no-check-session
  breaks: "A commit does not ask whether the lock is still held."
  find: "{ verb: 'check-session', key: 'lock', session: lock.session }, { verb: 'cas', key:"
  replace: "...(lock.session ? [] : [{ verb: 'check-not-exists' as const, key: host }]), { verb: 'cas', key:"
  test: "nothing is written if the lock was lost"

- name: recover-kept
  breaks: "An operator's recover outlives the notification that it allowed."
  find: "incident.state === 'notifying') {"
  replace: "incident.state === 'fencing') {"
  test: "the commit uses an operator's recover up"

- name: rolled-back-is-committed
  breaks: "A transaction that Consul rolled back is taken for a commit."
  find: "if (txnResponse.Errors)"
  replace: "if (txnResponse.Errors && txnResponse.Results)"
  test: "a transaction that was rolled back is no commit"

- name: session-of-gossip
  breaks: "A session ends when gossip takes its node for dead."
  find: "LockDelay: '0s', NodeChecks: []"
  replace: "LockDelay: '0s'"
  test: "a session outlives flapping gossip"

- name: session-with-lock-delay
  breaks: "Whoever takes the lock next waits for Consul's lock-delay."
  find: "...options, LockDelay: '0s',"
  replace: "...options,"
  test: "a session outlives flapping gossip"

- name: unreadable-view-overwritten
  breaks: "A controller writes over a view of its own that does not parse."
  find: "value.key === key)) return true;"
  replace: "value.key === '')) return true;"
  test: "a view of this controller that does not parse is left as it is"

- name: view-not-renewed
  breaks: "A controller's view dies though its check runs."
  find: "(session !== undefined)"
  replace: "(session === '')"
  test: "a view is held by a session of its own, which the check keeps alive"

- name: write-without-index
  breaks: "A value is written over whatever is there."
  find: "put(key, `?cas=${index}`,"
  replace: "put(key, index < 0 ? 'never' : '',"
  test: "what is written over a value names its index"

# living

- name: clone-hides-death
  breaks: "A dead host whose clone has its node id is never recovered."
  find: "?"
  replace: "?"
  test: "whose clone has its place"

- name: gap-holds-crash
  breaks: "A host that crashes waits because a network could not be read before."
  find: "(isUnreachable(vector))"
  replace: "(isUnreachable(vector) && host === '')"
  test: "does not hold a silent host"

- name: last-word-counts
  breaks: "The last word of a dead host keeps it from being recovered."
  find: "consulVector[other] === 'up');"
  replace: "other in consulVector);"
  test: "said so where it is silent now"

- name: late-knock-stands-alone
  breaks: "A host behind a large switch that is knocked at only after its repair is taken for a host that fell alone."
  find: "exceedsProbeLimit(network, world);"
  replace: "(network === '' && exceedsProbeLimit(network, world));"
  test: "knocked at only once its neighbours are back"

- name: late-port-stands-alone
  breaks: "A port that is late after the repair of a whole network is taken for a host that fell alone."
  find: "?"
  replace: "?"
  test: "just after a network could not be read"

- name: living-neighbour-holds
  breaks: "A neighbour's storage port holds a host that has crashed."
  find: "?"
  replace: "?"
  test: "lost only its storage half a minute before"

- name: moved-is-protected
  breaks: "A host whose death nobody would see counts as protected."
  find: "hasAddressChanged ? 'none' :"
  replace: ""
  test: "is not protected, until"

- name: new-address-holds-crash
  breaks: "A neighbour's agent holds a crash anew each time gossip loses it."
  find: "?"
  replace: "?"
  test: "holds a crash only until 15 s after it"

- name: no-patience
  breaks: "A living host is recovered as soon as a silent one."
  find: "partlyReachableFactor = 4;"
  replace: "partlyReachableFactor = 1;"
  test: "after four times confirm"

- name: old-silence-counts
  breaks: "A host without storage is recovered in the moment in which it falls silent."
  find: "?"
  replace: "?"
  test: "silence counts from its beginning"

- name: old-word-hides-switch
  breaks: "A neighbour's word that has not ended yet lets a dead switch look like a crash."
  find: "?"
  replace: "?"
  test: "does not hide their switch"

- name: own-address-counts
  breaks: "A controller without storage is left alone, since it reaches itself."
  find: "snapshots[network]?.servers.includes(host) ? 2 :"
  replace: "snapshots[network]?.servers.includes(host) ? 1 :"
  test: "has to reach two controllers"

- name: own-word-ignored
  breaks: "A host that says that it reaches storage is recovered."
  find: "minPassing)) return true;"
  replace: "minPassing)) return false;"
  test: "says that it reaches a controller"
  attack: "a host that is irrefutably declared dead in gossip is not reported, because its agent answers probes"

- name: recover-counts-again
  breaks: "An operator's `recover` opens gates again, minutes after its host was back."
  find: "?"
  replace: "?"
  test: "recover does not count again"

- name: regained-is-kept
  breaks: "A neighbour whose first port is back no longer holds the others."
  find: "?"
  replace: "?"
  test: "has kept no network"

- name: renamed-is-recovered
  breaks: "An operator can have the old name of a living host recovered."
  find: "if (addressChange) {"
  replace: "if (addressChange && isOff) {"
  test: "renamed host is not recovered"

- name: same-moment-is-apart
  breaks: "A switch with all networks of one host, and some of the next, is taken for a crash."
  find: "?"
  replace: "?"
  test: "in the same moment"

- name: shutdown-ends-early
  breaks: "The last check of a converged host ends its maintenance before its reboot."
  find: "?"
  replace: "?"
  test: "held during its reboot"

- name: unread-network-is-silence
  breaks: "A controller that cannot read one network takes a host for silent that lives there."
  find: "?"
  replace: "?"
  test: "only the others see up"

- name: unread-word-is-no
  breaks: "A host whose word cannot be read is taken for dead."
  find: "=== null) ? null : false;"
  replace: "=== null) ? false : false;"
  test: "cannot be asked"

# lock

- name: lock-destroyed-not-released
  breaks: "The session of a held lock is destroyed: its lock-delay begins."
  find: "uninterruptibleKv.release('lock', session); await uninterruptibleKv.destroySession(session);"
  replace: "uninterruptibleKv.destroySession(session);"
  test: "a lock is released before its session ends"

- name: lock-kept-after-failure
  breaks: "A run that fails while it holds the lock keeps it."
  find: "actLocked(plan, lock, context).finally(lock.release) :"
  replace: "actLocked(plan, lock, context).then((done) => lock.release().then(() => done)) :"
  test: "the lock is given back after transact failed"

- name: lock-kept-after-lost-answer
  breaks: "A lock whose answer was lost stays taken."
  find: "await uninterruptibleKv.destroySession(session).catch(() => {});"
  replace: ""
  test: "the lock is released if it was acquired but the answer was lost"

- name: lock-kept-by-strangers
  breaks: "A lock that nobody gives back is not reported."
  find: "Math.abs(now - lockedAt) >= maxLockMs;"
  replace: "now - lockedAt === Infinity;"
  test: "a lock that is older than any run is critical, with the command that frees it (I9)"
  attack: "the check detects a lock that is held with a stolen controller token"

- name: lock-kept-when-ended
  breaks: "A run that is being ended cannot give the lock back."
  find: "uninterruptibleKv.release('lock', session); await uninterruptibleKv.destroySession(session);"
  replace: "kv.release('lock', session); await kv.destroySession(session);"
  test: "a run that is aborted while it holds the lock releases it"

- name: lock-not-renewed
  breaks: "The lock is not renewed while requests are in flight."
  find: "clock.every(timersMs.lockRenewal,"
  replace: "clock.every(timersMs.lockRenewal, () => void"
  test: "a lock is renewed while a request is in flight"

- name: no-fresh-reads
  breaks: "Reads of any age authorise a commit."
  find: "?"
  replace: "?"
  test: "reads that are older than 8 s authorise no commit"

- name: no-last-look
  breaks: "The plan that took the lock authorises the POST: nothing is read again."
  find: "plan(await observe(context, previous, probes));"
  replace: "plan(previous);"
  test: "a host that is up again at the last look is not reported"

- name: old-knocks-count
  breaks: "The last look does not knock again."
  find: "observe(context, previous, probes));"
  replace: "observe(context, previous, previous.probes));"
  test: "that knock decides"

# masakari

- name: ambiguous-is-unsent
  breaks: "A POST that was written and not answered is taken for one that was never written."
  find: "result.phase === 'connect' ? { kind: 'unsent', error } : { kind: 'ambiguous', error, scope: 'controller'"
  replace: "{ kind: 'unsent', error"
  test: "a failure after writing proves nothing"

- name: any-400-proves-the-right
  breaks: "Whatever Masakari refuses with 400 is taken for the right to notify."
  find: "&& faultText(response.json)?.startsWith(`Host with name ${nonexistentHost} could not be found`);"
  replace: ";"
  test:
    - "another 400 does not prove the right"
    - "another host does not prove the right"

- name: forged-incident-counts
  breaks: "An incident counts as reported, though Masakari does not know it."
  find: "(answer.ok ? !isOfOtherHost : !answer.gone)"
  replace: "(!isOfOtherHost)"
  test: "an incident that KV calls reported: Masakari has no such notification"
  attack: "the check detects an incident that was forged with a stolen controller token"

- name: look-up-of-any-host
  breaks: "A look-up of a host that Masakari does not know matches rows of any host."
  find: "if (!hostUuid) return { ok: false, error: 'Masakari knows no such host' }; const query = { source_host_uuid: hostUuid,"
  replace: "const query = { source_host_uuid: hostUuid ?? '',"
  test: "a look-up of a host that is not in Masakari fails"

- name: maintenance-not-told
  breaks: "A host that is up and on maintenance in Masakari is no news."
  find: "}) => on_maintenance);"
  replace: "}) => !on_maintenance);"
  test: "a host that is up and on maintenance warns"

- name: recovery-not-spared
  breaks: "A host is said to be left on maintenance while its recovery still runs."
  find: "!isBeingRecovered && !isPlanned"
  replace: "!isPlanned"
  test: "nor one whose recovery runs"

- name: smallest-date-counts
  breaks: "One API server whose clock is ahead decides on the clock gate."
  find: "offsets.slice(Math.ceil(half) - 1, Math.floor(half) +"
  replace: "offsets.slice(0,"
  test: "by the Dates of three, of which one is 8 s ahead"

- name: waiting-rows-ignored
  breaks: "A notification that the engine has not taken for an hour is nobody's."
  find: "[...recent.items, ...older].sort((a,"
  replace: "[...recent.items].sort((a,"
  test: "a notification that the engine has yet to take is among them"

# networks

- name: any-peer-is-a-server
  breaks: "Whoever Raft's leader adds is a server, and not monitored, though it never voted."
  find: "Voter }) => Voter && Node"
  replace: "Voter }) => (Voter || Node) && Node"
  test: "Raft's peers are those that vote"
  attack: "a compute host that is forged into a Raft peer is still monitored"

- name: catalog-without-gossip
  breaks: "A host is down where the catalog alone says so."
  find: "'critical' && status === failed)"
  replace: "'critical')"
  test: "catalog critical, gossip 1: unknown"

- name: dead-twin-counts
  breaks: "Of two names of one host the dead one counts, though the other lives."
  find: "(member.Status === alive) return 0;"
  replace: "(member.Status === alive) return 9;"
  test: "n1 is dead, and N1 is the same host: the living one counts"
  attack: "a host that deregisters itself, and whose upper-case twin joins and fails, still counts as up"

- name: dead-twin-elsewhere
  breaks: "Of two dead names of one host any counts, wherever it died."
  find: "failedAtLastAddress ? 1 :"
  replace: "failedAtLastAddress ? 3 :"
  test: "a failed host keeps its last address, even if its name in capitals failed elsewhere"

- name: door-follows-at-once
  breaks: "A host's door is wherever gossip has it now."
  find: "if (!moved.has(host)) {"
  replace: "if (!moved.has(host) || address !== '') {"
  test: "a host's door is the old one if the old one answers"

- name: gossip-without-catalog
  breaks: "A host is down where gossip alone says so."
  find: "(serfHealth === 'critical' &&"
  replace: "("
  test: "catalog passing, gossip 4: unknown"

- name: peers-by-name
  breaks: "Raft's peers are whoever gossip says, wherever they were seen up."
  find: "return !lastAddress ||"
  replace: "return true || !lastAddress ||"
  test: "a host does not become a server because gossip gives its name to a server’s address"

# notifying

- name: abort-without-rst
  breaks: "An abort closes the connection in the ordinary way: the kernel goes on delivering what was written."
  find: "this.#resetting = true; return this.resetAndDestroy();"
  replace: "return super.destroy(error);"
  test:
    - "http: an abort after the write resets the connection"
    - "an abort resets the connection even if the process exits"

- name: conflict-is-delivered
  breaks: "A 409 is taken for a delivery."
  find: "kind: 'refused', error, waitMs"
  replace: "kind: 'accepted', uuid: '', status: 'new'"
  test:
    - "a duplicate of somebody else's is refused"
    - "maintenance that somebody else has set is refused"

- name: every-wait-is-far
  breaks: "Every wait is taken for one of a clock that was set back."
  find: "?"
  replace: "?"
  test: "the longest wait after a refusal"

- name: generated-time-never-renewed
  breaks: "After a definite refusal the next attempt has the refused time: Masakari calls it a duplicate."
  find: "|| previous.attempt.outcome === 'refused';"
  replace: ";"
  test: "after refused the generated time is a new one"

- name: late-write
  breaks: "A request is written however long its sender was stopped after the commit."
  find: "Math.min(deadline, postUntil))"
  replace: "postUntil)"
  test: "a process that is stopped for more than 2 s after the commit writes nothing"

- name: look-ups-at-once
  breaks: "Two controllers that look at the same moment count as two look-ups."
  find: "if (!isLookUpDue(incident, observedAt)) return incident;"
  replace: ""
  test: "two empty look-ups, each 20 s"

- name: no-standing-back
  breaks: "A controller that cannot connect to Masakari contends for the lock again at once."
  find: "await yieldToPeers(context, previous, connection.error);"
  replace: ""
  test: "a controller that cannot connect leaves the host to another"

- name: no-stored-generated-time
  breaks: "Every attempt has a new generated_time, whatever became of the one before."
  find: "needsNewTime = isFirst || previous.attempt.outcome === 'refused'; const generated_time = needsNewTime ? generatedTime : previous.attempt.generated_time;"
  replace: "generated_time = generatedTime;"
  test:
    - "after ambiguous the generated time is the same"
    - "I1 to I9 hold"

- name: one-empty-look-up
  breaks: "After an ambiguous end one empty look-up is enough."
  find: "(attempt.look_ups.length >= 2) return"
  replace: "(attempt.look_ups.length >= 1) return"
  test:
    - "two empty look-ups, each 20 s"
    - "I1 to I9 hold"

- name: post-near-the-deadline
  breaks: "A POST begins though its own deadline may cut it."
  find: "Math.min(deadline, postUntil))"
  replace: "deadline)"
  test: "a POST is not sent if the commit used up the remaining time"

- name: proof-not-read-again
  breaks: "Nobody asks the BMC again right before the POST."
  find: "if (await isOnAgain(step, world, context)) return unsent(`${name}:"
  replace: "if ((await isOnAgain(step, world, context)) && false) return unsent(`${name}:"
  test: "a host that is switched on right before the POST"

- name: recorded-after-post
  breaks: "The attempt is committed after its POST instead of before."
  find: "committed = await commit(incident, revalidated, lock, context); if ('failure' in committed) return unsent(committed.failure); const answer = await post(incident, connection, committed.deadline, context);"
  replace: "answer = await post(incident, connection, Infinity, context); const committed = await commit(incident, revalidated, lock, context); if ('failure' in committed) return unsent(committed.failure);"
  test:
    - "an attempt is in KV, with its time, before its request is written"
    - "I1 to I9 hold"

# outages

- name: a-shutdown-lives-on
  breaks: "A host that leaves one network as its storage dies counts as living without an agent there."
  find: "&& verdictIfUp(settings.matrix, vector, left) !== 'recovery';"
  replace: ";"
  test: "a host that leaves management as its storage dies"

- name: back-since-the-reads
  breaks: "A host that a late knock found alive is back since before that knock."
  find: "!== null) return endedAt;"
  replace: "!== null) return uptime;"
  test: "a host whose door a stopped process found alive"

- name: back-while-unseen
  breaks: "A controller that could not see a host counts that time as well."
  find: "|| last.unsure !== null)"
  replace: ")"
  test: "who is back is confirmed anew by a controller that could not see it"

- name: left-for-ever
  breaks: "A host whose agent left one network and never returned is never recovered."
  find: "?"
  replace: "?"
  test: "a host whose management agent left dies: reported if it lived on for 5 min"

- name: outage-index-ignored
  breaks: "A host that was up between two looks goes on confirming."
  find: "?"
  replace: "?"
  test: "another outage is confirmed anew"

- name: reboot-forgets
  breaks: "A controller that reboots forgets who was dead."
  find: "(isSameBoot) return last;"
  replace: "(isSameBoot || last) return isSameBoot ? last : undefined;"
  test: "a host that vanishes is dead for whoever had it due there"

- name: second-fall-stands-alone
  breaks: "A host that falls again is no longer one of those that it fell with."
  find: "?"
  replace: "?"
  test: "a switch that starts twice is no mass evacuation"

- name: stale-return-believed
  breaks: "A controller that did not look for a while believes that a host is back since then."
  find: "notifiedAtMs) return endedAt;"
  replace: "notifiedAtMs) return last.back;"
  test: "who was reported since this controller last looked is back only now"

- name: strangers-have-a-voice
  breaks: "Views count, whoever wrote them."
  find: "?"
  replace: "?"
  test: "only controllers that are Raft peers have a vote"

- name: tidying-is-planned
  breaks: "A dead host that is put in maintenance is taken for planned work, and no longer holds those that fell with it."
  find: "?"
  replace: "?"
  test: "who tidies up a dead host has not planned its outage"

# recovery

- name: closed-at-first-sight
  breaks: "An incident ends as soon as its host is up."
  find: "(world.uptime - backAt) * 1000 >= world.settings.confirmMs;"
  replace: "world.uptime >= backAt;"
  test: "for 15 s, here"

- name: closed-while-unknown
  breaks: "An incident ends while nobody knows whether Masakari has its notification."
  find: "nextLookUpAt(incident) !== null;"
  replace: "nextLookUpAt(incident) === 0;"
  test: "no incident is closed while a look-up is pending"

- name: dead-for-one-is-closed
  breaks: "An incident ends though most controllers see its host dead."
  find: "votersAgainstClosing(host, world) === null ?"
  replace: "votersAgainstClosing(host, world) !== undefined ?"
  test: "here and for most others"

- name: disabled-host-returns
  breaks: "A host that an operator had disabled gets VMs after its recovery."
  find: "? baseline?.disabled :"
  replace: "? undefined :"
  test: "the return of a host that was disabled before its recovery is refused"

- name: failed-look-up-is-empty
  breaks: "A look-up that failed counts as one that found nothing."
  find: "throw new MasakariError(`${host}: look-up failed: ${found.error}`);"
  replace: "return { kind: 'nothing-there', observedAt };"
  test: "a look-up that fails proves nothing"

- name: silent-cell-counts
  breaks: "The VMs of a silent cell count as deleted."
  find: "return service.value ?"
  replace: "return service.ok ?"
  test: "a recovery that Masakari calls finished is followed"

- name: started-twice
  breaks: "STARTED is sent though another controller has sent it."
  find: "&& started.tries === tries;"
  replace: ";"
  test: "of two controllers that see STARTED pending, one sends it"

- name: status-of-any-incident
  breaks: "The status of a notification goes into whatever incident the host has by then."
  find: "if (last.uuid !== uuid) return last;"
  replace: ""
  test: "a status that comes late does not land in the next incident"

# releases

- name: released-digest
  breaks: "A new setting changes the digest of an unchanged configuration."
  find: "fencing: toFencing(keys),"
  replace: "...{ patience: 4 }, fencing: toFencing(keys),"
  test: "keeps its digest"

- name: released-option
  breaks: "An option of a release is gone."
  find: "}, force: { type: 'boolean' },"
  replace: "}"
  test: "every option in its help is still taken"

- name: released-secret
  breaks: "A token follows from another word than the one that installed hosts have."
  find: "agentDefault: 'agents default',"
  replace: "agentDefault: 'default of agents',"
  test: "its secret gives the tokens"

- name: released-setting
  breaks: "A configuration key of a release has another name."
  find: "agent_probe: boolean,"
  replace: "knock: boolean,"
  test: "its configuration with every key is valid"

- name: released-stored-key
  breaks: "A maintenance may have a key that 0.2.0 refuses."
  find: "shape.kvValue(overrideShape.properties);"
  replace: "shape.kvValue({ ...overrideShape.properties, ticket: shape.optional(shape.text) });"
  test: "nothing is stored that 0.2.0 would refuse"

# votes

- name: blind-votes-against
  breaks: "A controller that cannot tell keeps a dead host from being recovered."
  find: "?"
  replace: "?"
  test: "the vote: both others cannot read storage"

- name: fallen-only-while-down
  breaks: "A host that was down a moment ago is no evidence of a failing switch."
  find: "?"
  replace: "?"
  test: "or back for less than five"

- name: lost-host-holds-nobody
  breaks: "A host that was reported and that Consul has forgotten holds nobody that fell with it."
  find: "= isUnknownToConsul ? uptime"
  replace: "= isUnknownToConsul && now < 0 ? uptime"
  test: "a host that was reported holds those that fell with it"

- name: no-limit-per-hour
  breaks: "Any number of hosts is recovered within an hour, one after the other."
  find: "?"
  replace: "?"
  test: "a host is held if two others were recovered within the last hour"

- name: other-matrix-votes
  breaks: "Controllers with another matrix vote like all others."
  find: "?"
  replace: "?"
  test: "the vote: both have another configuration"

- name: planned-work-counts
  breaks: "Hosts in maintenance hold a host that crashes."
  find: "?"
  replace: "?"
  test: "planned work is no evidence"

- name: tie-recovers
  breaks: "As many controllers against a recovery as for it are enough."
  find: "?"
  replace: "?"
  test: "the vote: the only other one does not"
