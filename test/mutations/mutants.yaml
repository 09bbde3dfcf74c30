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
  test: "what agents lend to any local process writes nothing"
  attack: "who borrows an agent’s token, or has a compute host’s, changes nothing"

- name: rpc-for-everybody
  breaks: "Servers take calls without a certificate, and every certificate is a server's."
  find: "true, verify_outgoing: true, }; return isAtLeast(version, since.tlsSection) ? file('tls.json', { tls: { defaults: files, internal_rpc: { verify_server_hostname: true } }, }) : file('tls.json', { ...files, verify_server_hostname: true"
  replace: "false, verify_outgoing: true }; return isAtLeast(version, since.tlsSection) ? file('tls.json', { tls: { defaults: files, internal_rpc: { verify_server_hostname: false } } }) : file('tls.json', { ...files, verify_server_hostname: false"
  test: "the files in consul.d are what render gives for the default cloud"
  attack:
    - "a server’s RPC port answers nobody without a certificate"
    - "a compute host that calls itself a server is told nothing"

- name: socket-for-everybody
  breaks: "Any local user may ask an agent."
  find: "sockets: { mode: '0660' } };"
  replace: "sockets: { mode: '0666' } };"
  test: "the files in consul.d are what render gives for the default cloud"
  attack: "a local user of a controller cannot ask its agent, nor take its place"

- name: views-of-others
  breaks: "A controller's token writes the views of all."
  find: '"${kvPrefix}/controllers/" { policy = "read" } key "${kvPrefix}/controllers/${own}"'
  replace: '"${kvPrefix}/controllers/" { policy = "write" } key "${kvPrefix}/controllers/${own}"'
  test: "a controller may write its own view, and no other"

# cycle

- name: all-at-once
  breaks: "All hosts whose time has come are reported in one cycle, on one look."
  find: "[first] = waiting.filter(({ at }) => at <= uptime).sort((a, b) => a.began - b.began); if (first) steps.push(first.step);"
  replace: "first = waiting.filter(({ at }) => at <= uptime).sort((a, b) => a.began - b.began); steps.push(...first.map(({ step }) => step));"
  test: "let more of them be recovered, one at a time"

- name: boot-ignored
  breaks: "Seconds since an earlier boot confirm what is seen after it."
  find: "(own?.boot_id !== bootId || own.stands_back === null)"
  replace: "(bootId === '' || !own?.stands_back)"
  test: "what a controller stood back for in another life of the machine is over"

- name: confirm-ignored
  breaks: "A dead host is reported at the first look."
  find: "dueAt,"
  replace: "fell,"
  test: "a dead host is reported after 15 s"

- name: forced-down-without-proof
  breaks: "Nova is told that a host is down before its power-off is proven."
  find: "next = isOff ? 'notify'"
  replace: "next = isNovaFirst(incident, fencing, seen.now) ? 'notify'"
  test: "Nova is told nothing of a host that is not proven off"

- name: forced-out-is-planned
  breaks: "A dead host that somebody forced out of Consul is taken for planned work."
  find: "return isForced || age"
  replace: "return (isForced && age < 0) || age"
  test: "a host that was forced out of Consul while it was down is critical at once"
  attack: "a dead host is made to leave: that is critical at once, and an operator can have it recovered"

- name: open-version-unnamed
  breaks: "Nobody hears that a version of Consul takes Raft from any compute host."
  find: "minor < 8 : patch < fixed;"
  replace: "minor < 8 : patch < 0;"
  test: "Consul 1.8.7"
  attack: "a compute host’s certificate speaks Raft only with the versions that the check names"

- name: overdue-forgotten
  breaks: "A reboot of the controllers frees a host whose maintenance has ended."
  find: "return isNoted || isInForce(said,"
  replace: "return isInForce(said,"
  test: "an overdue host stays held when all views are lost"

- name: overdue-freed
  breaks: "The end of its maintenance frees a host that is down."
  find: "(said?.until === undefined) return"
  replace: "(said?.until === undefined || said.until < now) return"
  test: "the end of a maintenance frees nobody who is down"

- name: overdue-noticed-late
  breaks: "A host that falls in the last seconds of its maintenance is freed by its end."
  find: "(opinion?.fell_at ?? now) - sameMomentSeconds * 1000);"
  replace: "opinion?.fell_at ?? now);"
  test: "gossip noticed afterwards"

- name: overdue-unseen
  breaks: "A host is freed that could be called dead only after its maintenance."
  find: "|| (verdict === 'undecided' && isSilent(vector));"
  replace: ";"
  test: "that nobody could call dead"

- name: own-row-not-adopted
  breaks: "A row that a dead process left in Masakari is not adopted."
  find: "if (row) return { kind:"
  replace: "if (row?.uuid === '') return { kind:"
  test: "a row that the POST of a dead process left in Masakari is adopted"

- name: returned-not-followed
  breaks: "Nobody asks how a recovery ends once its host is back."
  find: "[...startedSteps(world), ...returnedSteps(world)];"
  replace: "[...startedSteps(world)];"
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
  find: "'off' || !isSilent(vector))"
  replace: "'off')"
  test: "an early reading proves nothing"

- name: early-read-once
  breaks: "One early reading of off is a proof."
  find: "({ kind } = await fence.status(host, usualMs));"
  replace: ""
  test: "says off only once"

- name: fallback-overrules-bmc
  breaks: "An outlet that is off counts although the BMC says on."
  find: "if (!('error' in first)) return first;"
  replace: ""
  test: "a fallback counts only where the first agent fails"

- name: forced-down-while-heard
  breaks: "Nova is told that a host is down from which it still hears."
  find: "if (heard) return heard;"
  replace: "if (heard && false) return heard;"
  test: "a host that reports to Nova after its power-off"

- name: found-off-at-once
  breaks: "The first host of a rack without power is reported before the second is missed."
  find: "const darkSeconds = 4;"
  replace: "const darkSeconds = 0;"
  test: "is reported after 4 s"

- name: off-for-a-moment
  breaks: "Hosts that fell together are reported as soon as their BMCs say off."
  find: "const provenSeconds = 300;"
  replace: "const provenSeconds = 0;"
  test: "one of two hosts that fell, whose BMC says off for 300 s"

- name: power-taken-twice
  breaks: "A host that somebody switched on again is powered off again."
  find: "before.power === 'off' ? reasons.bmcOnAgain :"
  replace: ""
  test:
    - "a host that reads on that was off is left"
    - "a host that is switched on right before the POST"

- name: proof-never-ages
  breaks: "A proof of any age counts."
  find: "&& isRecent(fencing, now);"
  replace: ";"
  test: "a dead host whose proof is older than a minute"

- name: proof-not-needed
  breaks: "The command to power off counts as the proof."
  find: "fencing.readings >= settings.readings && isRecent(fencing, now);"
  replace: "fencing.offs > 0;"
  test: "a dead host is read after its power-off"

- name: said-off-against-bmc
  breaks: "An operator's word that a host is off outlasts a BMC that said on."
  find: "if (isOn && said) await"
  replace: "if (false && said) await"
  test: "--is-off proves nothing once its BMC says on"

# gates

- name: alive-not-held
  breaks: "A host whose agent answers another controller is recovered."
  find: "otherViews(seen).find(([, { hosts }]) => hosts[host]?.answered);"
  replace: "otherViews(seen).find(() => false);"
  test: "the gate alive holds a host"

- name: clock-not-held
  breaks: "A controller whose clock is wrong goes on."
  find: "if (!masakari?.ok || isClockRight(masakari)) return null;"
  replace: "if (masakari) return null; if (!masakari?.ok) return null;"
  test: "the gate clock holds a dead host"

- name: foreign-row-ignored
  breaks: "A STOPPED that no record of ours names is passed over, as after a restore of KV."
  find: "rows.find((row) => !isRecorded(stored, host, row));"
  replace: "rows.find(() => false);"
  test: "the gate masakari holds a dead host: told, and no record of ours says so"

- name: left-not-held
  breaks: "A host that left a network gracefully is recovered."
  find: "=> (left.length > 0 ? {"
  replace: "=> (left.length > 9 ? {"
  test: "the gate leaving holds a dead host"

- name: local-disk-is-erased
  breaks: "With vm_disks: ask, a host with one local disk is recovered."
  find: "return local.length > 0 ? {"
  replace: "return local.length > 1 ? {"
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
  find: "&& commonDigest(seen) === seen.digest;"
  replace: ";"
  test: "recover outvotes nobody for the one controller that has another configuration (I1)"

- name: outvoted-not-held
  breaks: "One controller recovers a host that most others see alive."
  find: "{ kind: 'outvoted', controllers: against };"
  replace: "null;"
  test: "the vote: both others do not (I1)"

- name: pause-not-held
  breaks: "A pause holds nobody."
  find: "pauses.find(([, one]) => isInForce(one, now))"
  replace: "pauses.find(() => false)"
  test: "the gate paused holds a dead host"

- name: recover-opens-all
  breaks: "An operator's recover opens a pause, too."
  find: "isSaid = recover && isRecovered"
  replace: "isSaid = isRecovered"
  test: "recover opens neither a pause nor maintenance"

- name: together-not-held
  breaks: "Hosts that fell together are recovered one after the other."
  find: "(facts, seen) => together(facts, seen),"
  replace: "() => null,"
  test: "a host is held while another that fell within two minutes of it is down"

- name: unknown-disks-are-erased
  breaks: "With vm_disks: ask, a host is recovered whose VMs Nova does not list."
  find: "{ kind: 'disks-unknown', error: vms?.error ?? null };"
  replace: "null;"
  test: "a host is held while its cell is silent"

- name: unreadable-not-held
  breaks: "What does not parse holds nobody."
  find: "{ kind, key: bad.key, error: bad.error }"
  replace: "null"
  test: "the gate unreadable holds a dead host"

# judging

- name: deaf-controller-decides
  breaks: "A controller that nobody answers believes what it sees."
  find: "!isHeard && silent.length > 1;"
  replace: "!isHeard && silent.length < 0;"
  test: "a controller that nobody answers on a network does not believe what it sees there"

- name: living-door-ignored
  breaks: "A dead host is dead, though its agent answers a knock."
  find: "knock === 'answered' ||"
  replace: "knock === 'refused' ||"
  test: "not dead if its door says: answered"
  attack:
    - "a neighbour is called dead so that it cannot refute it: its door answers"
    - "a host that dies while all the others are lied about is recovered, and none of them was"

- name: new-address-is-the-door
  breaks: "Knocks go to a dead host's new address, or to one that another host has."
  find: "network)) return null;"
  replace: "network)) return node?.door ?? null;"
  test: "the door of a dead host is where it was last up; nobody knocks at a new address, or at a taken one"

- name: no-door-is-silence
  breaks: "A dead host at whose door nobody may knock is dead."
  find: "(knocks[network]?.get(host) === 'none')"
  replace: "(knocks[network] === null)"
  test: "not dead if its door says: none"
  attack:
    - "a made-up member has the neighbour’s address: no knock counts"
    - "a neighbour’s name moves to a silent address: no knock counts there"

- name: planned-work-first
  breaks: "Hosts in maintenance use up the room for dead ones."
  find: "Number(isPlanned(a)) - Number(isPlanned(b)));"
  replace: "Number(isPlanned(b)) - Number(isPlanned(a)));"
  test: "nor do a thousand hosts in maintenance"

- name: recover-outlives-its-outage
  breaks: "An operator's recover opens gates for the next outage of the host, too."
  find: "- (uptime - back) * 1000 <= word.at + wallSlackMs;"
  replace: "> word.at;"
  test: "recover ends with its outage"

- name: recover-without-end
  breaks: "An operator's recover holds for ever."
  find: "until - at <= recoverMs"
  replace: "until > at"
  test: "recover does nothing while the matrix leaves the host alone, or after 15 minutes"

- name: refused-is-dead
  breaks: "A host whose kernel answers, and whose agent is dead, is recovered."
  find: "|| knock === 'refused';"
  replace: ";"
  test: "not dead if its door says: refused"

- name: said-off-for-ever
  breaks: "An operator's word that a host is off never ends."
  find: "isToRecover(world, host) &&"
  replace: ""
  test: "--is-off proves nothing once 15 minutes are over"

- name: said-off-while-up
  breaks: "A host that is up on a network counts as off, since an operator said so."
  find: "host) && isSilent(vector);"
  replace: "host);"
  test: "--is-off proves nothing once a network has the host up"

- name: unknown-is-down
  breaks: "A host is recovered if one way to fill in the unknown says so."
  find: "const [only] = actions;"
  replace: "if (actions.has('recovery')) return 'recovery'; const [only] = actions;"
  test: "up/up/unknown: undecided"

- name: vanished-is-dead
  breaks: "A host that Consul has forgotten is dead although a controller has seen it back."
  find: "(others.some(isBack) || (own && isBack(own))) return false; if (incident)"
  replace: "(incident)"
  test: "a host that vanishes is dead for whoever had it due there"

# kv

- name: kv-of-any-server
  breaks: "KV is read from whichever server answers, confirmed by no leader."
  find: "'?recurse&consistent'),"
  replace: "'?recurse'),"
  test: "KV is read as its leader confirms it"

- name: no-check-of-words
  breaks: "A commit does not ask whether an operator has said anything since."
  find: "unchanged('paused', stored.paused), unchanged(keyBelow('maintenance'), stored.maintenance[host]), unchanged(keyBelow('recover'),"
  replace: "unchanged(keyBelow('recover'),"
  test: "nothing is written if somebody pauses"

- name: no-check-session-closing
  breaks: "A close does not ask whether the lock is still held."
  find: "verb: 'check-session', key: 'lock', session: lock.session }, { verb: 'check-index',"
  replace: "verb: 'check-index',"
  test: "a holder that was stopped until another took the lock ends nothing"

- name: no-check-session
  breaks: "A commit does not ask whether the lock is still held."
  find: "{ verb: 'check-session', key: 'lock', session: lock.session }, { verb: 'cas', key:"
  replace: "...(lock.session ? [] : [{ verb: 'check-not-exists' as const, key: host }]), { verb: 'cas', key:"
  test: "nothing is written if the lock was lost"

- name: recover-kept
  breaks: "An operator's recover outlives the notification that it allowed."
  find: "next.state === 'notifying') {"
  replace: "next.state === 'fencing') {"
  test: "the commit uses an operator's recover up"

- name: rolled-back-is-committed
  breaks: "A transaction that Consul rolled back is taken for a commit."
  find: "if (answer.Errors) {"
  replace: "if (answer.Errors && answer.Results) {"
  test: "a transaction that was rolled back is no commit"

- name: session-of-gossip
  breaks: "A session ends when gossip takes its node for dead."
  find: "LockDelay: '0s', NodeChecks: []"
  replace: "LockDelay: '0s'"
  test: "a session outlives flapping gossip"

- name: session-with-lock-delay
  breaks: "Whoever takes the lock next waits for Consul's lock-delay."
  find: "...terms, LockDelay: '0s',"
  replace: "...terms,"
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
  find: "settings.agentProbe) return 'down';"
  replace: "settings.agentProbe) return 'unknown';"
  test: "whose clone has its place"

- name: gap-holds-crash
  breaks: "A host that crashes waits because a network could not be read before."
  find: "if (isSilent(vector)) return"
  replace: "if (isSilent(vector) && host === '') return"
  test: "does not hold a silent host"

- name: last-word-counts
  breaks: "The last word of a dead host keeps it from being recovered."
  find: "consul[other] === 'up');"
  replace: "other in consul);"
  test: "said so where it is silent now"

- name: late-knock-stands-alone
  breaks: "A host behind a large switch that is knocked at only after its repair is taken for a host that fell alone."
  find: "isCrowded(network, world);"
  replace: "(network === '' && isCrowded(network, world));"
  test: "knocked at only once its neighbours are back"

- name: late-port-stands-alone
  breaks: "A port that is late after the repair of a whole network is taken for a host that fell alone."
  find: "(network !== undefined)"
  replace: "(network === '')"
  test: "just after a network could not be read"

- name: living-neighbour-holds
  breaks: "A neighbour's storage port holds a host that has crashed."
  find: "if (isCrash && isApart"
  replace: "if (false && isApart"
  test: "lost only its storage half a minute before"

- name: moved-is-protected
  breaks: "A host whose death nobody would see counts as protected."
  find: "Knock>([[host, isParted ? 'none' :"
  replace: "Knock>([[host,"
  test: "is not protected, until"

- name: new-address-holds-crash
  breaks: "A neighbour's agent holds a crash anew each time gossip loses it."
  find: "isCrash && uptime >= clearAt(own) ? 0 :"
  replace: ""
  test: "holds a crash only until 15 s after it"

- name: no-patience
  breaks: "A living host is recovered as soon as a silent one."
  find: "const livingTimes = 4;"
  replace: "const livingTimes = 1;"
  test: "after four times confirm"

- name: old-silence-counts
  breaks: "A host without storage is recovered in the moment in which it falls silent."
  find: "fell: isNews ? uptime :"
  replace: "fell:"
  test: "silence counts from its beginning"

- name: old-word-hides-switch
  breaks: "A neighbour's word that has not ended yet lets a dead switch look like a crash."
  find: "const staleSeconds = 12;"
  replace: "const staleSeconds = 0;"
  test: "does not hide their switch"

- name: own-address-counts
  breaks: "A controller without storage is left alone, since it reaches itself."
  find: "snapshots[network]?.servers.includes(host) ? 2 :"
  replace: "snapshots[network]?.servers.includes(host) ? 1 :"
  test: "has to reach two controllers"

- name: own-word-ignored
  breaks: "A host that says that it reaches storage is recovered."
  find: ">= needed)) return true;"
  replace: ">= needed)) return false;"
  test: "says that it reaches a controller"
  attack: "a neighbour is called dead so that it cannot refute it: its door answers"

- name: recover-counts-again
  breaks: "An operator's `recover` opens gates again, minutes after its host was back."
  find: "|| isSaid || opinion.unsure"
  replace: "|| opinion.unsure"
  test: "recover does not count again"

- name: regained-is-kept
  breaks: "A neighbour whose first port is back no longer holds the others."
  find: "outage[network] === undefined);"
  replace: "!outage[network]);"
  test: "has kept no network"

- name: renamed-is-recovered
  breaks: "An operator can have the old name of a living host recovered."
  find: "if (parted) {"
  replace: "if (parted && isOff) {"
  test: "renamed host is not recovered"

- name: same-moment-is-apart
  breaks: "A switch with all networks of one host, and some of the next, is taken for a crash."
  find: "&& isApart && hasKeptOne(name,"
  replace: "&& hasKeptOne(name,"
  test: "in the same moment"

- name: shutdown-ends-early
  breaks: "The last check of a converged host ends its maintenance before its reboot."
  find: "|| Math.abs(now - value.at) < stoppedMs)"
  replace: ")"
  test: "held during its reboot"

- name: unread-network-is-silence
  breaks: "A controller that cannot read one network takes a host for silent that lives there."
  find: "patienceMs(vectorWithOthers(facts, seen),"
  replace: "patienceMs(facts.vector,"
  test: "only the others see up"

- name: unread-word-is-no
  breaks: "A host whose word cannot be read is taken for dead."
  find: "=== null) ? null : false;"
  replace: "=== null) ? false : false;"
  test: "cannot be asked"

# lock

- name: lock-destroyed-not-released
  breaks: "The session of a held lock is destroyed: its lock-delay begins."
  find: "finalKv.release('lock', session); await finalKv.destroySession(session);"
  replace: "finalKv.destroySession(session);"
  test: "a lock is released before its session ends"

- name: lock-kept-after-failure
  breaks: "A run that fails while it holds the lock keeps it."
  find: "actLocked(planned, lock, context).finally(lock.release) :"
  replace: "actLocked(planned, lock, context).then((done) => lock.release().then(() => done)) :"
  test: "the lock is given back after transact failed"

- name: lock-kept-after-lost-answer
  breaks: "A lock whose answer was lost stays taken."
  find: "await finalKv.destroySession(session).catch(() => {});"
  replace: ""
  test: "a lock that was taken while its answer was lost is given back"

- name: lock-kept-by-strangers
  breaks: "A lock that nobody gives back is not reported."
  find: "Math.abs(now - lockedAt) >= longestLockMs;"
  replace: "now - lockedAt === Infinity;"
  test: "a lock that no run can still hold is critical, with the command that frees it (I9)"
  attack: "whoever has a controller’s token keeps the lock: the check says so"

- name: lock-kept-when-ended
  breaks: "A run that is being ended cannot give the lock back."
  find: "finalKv.release('lock', session); await finalKv.destroySession(session);"
  replace: "kv.release('lock', session); await kv.destroySession(session);"
  test: "a run that is ended while it holds the lock gives it back"

- name: lock-not-renewed
  breaks: "The lock is not renewed while requests are in flight."
  find: "clock.every(renewEveryMs,"
  replace: "clock.every(renewEveryMs, () => void"
  test: "a lock is renewed while a request is in flight"

- name: no-fresh-reads
  breaks: "Reads of any age authorise a commit."
  find: "world.readAt > freshSeconds) {"
  replace: "world.readAt > freshSeconds * 1e6) {"
  test: "reads that are older than 8 s authorise no commit"

- name: no-last-look
  breaks: "The plan that took the lock authorises the POST: nothing is read again."
  find: "plan(await observe(context, before, knocks));"
  replace: "plan(before);"
  test: "a host that is up again at the last look is not reported"

- name: old-knocks-count
  breaks: "The last look does not knock again."
  find: "observe(context, before, knocks));"
  replace: "observe(context, before, before.knocks));"
  test: "that knock decides"

# masakari

- name: ambiguous-is-unsent
  breaks: "A POST that was written and not answered is taken for one that was never written."
  find: "end.phase === 'connect' ? { kind: 'unsent', error } : { kind: 'ambiguous', error, scope: 'controller'"
  replace: "{ kind: 'unsent', error"
  test: "a failure after writing proves nothing"

- name: any-400-proves-the-right
  breaks: "Whatever Masakari refuses with 400 is taken for the right to notify."
  find: "&& faultText(answered.json)?.startsWith(`Host with name ${noHost} could not be found`);"
  replace: ";"
  test:
    - "another 400 does not prove the right"
    - "another host does not prove the right"

- name: forged-incident-counts
  breaks: "An incident counts as reported, though Masakari does not know it."
  find: "(answer.ok ? !isOther : !answer.gone)"
  replace: "(!isOther)"
  test: "an incident that KV calls reported: Masakari has no such notification"
  attack: "whoever has a controller’s token calls a dead host reported: the check says so"

- name: look-up-of-any-host
  breaks: "A look-up of a host that Masakari does not know matches rows of any host."
  find: "if (!hostUuid) return { ok: false, error: 'Masakari knows no such host' }; const query = { source_host_uuid: hostUuid,"
  replace: "const query = { source_host_uuid: hostUuid ?? '',"
  test: "a look-up of a host that Masakari does not know finds nothing out"

- name: maintenance-not-told
  breaks: "A host that is up and on maintenance in Masakari is no news."
  find: "}) => on_maintenance);"
  replace: "}) => !on_maintenance);"
  test: "a host that is up and on maintenance warns"

- name: recovery-not-spared
  breaks: "A host is said to be left on maintenance while its recovery still runs."
  find: "!recovers && !isPlanned"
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
  attack: "a neighbour is called a server, and Raft’s leader adds it: it is monitored all the same"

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
  attack: "a host takes itself out of the catalog, joins in capitals and dies: its living twin counts"

- name: dead-twin-elsewhere
  breaks: "Of two dead names of one host any counts, wherever it died."
  find: "isAtHome ? 1 : listed.has(member.Name)"
  replace: "isAtHome ? 3 : listed.has(member.Name)"
  test: "a dead host is where it was last up, though its name in capitals died elsewhere"

- name: door-follows-at-once
  breaks: "A host's door is wherever gossip has it now."
  find: "if (!moved.has(host)) {"
  replace: "if (!moved.has(host) || door !== '') {"
  test: "a host's door is the old one if the old one answers"

- name: gossip-without-catalog
  breaks: "A host is down where gossip alone says so."
  find: "(serfHealth === 'critical' &&"
  replace: "("
  test: "catalog passing, gossip 4: unknown"

- name: peers-by-name
  breaks: "Raft's peers are whoever gossip says, wherever they were seen up."
  find: "return !door || parseDoor(door).address"
  replace: "return true || !door || parseDoor(door).address"
  test: "a host is no server because gossip calls a server’s address by its name"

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
  find: "const farAheadMs = 600_000;"
  replace: "const farAheadMs = 60_000;"
  test: "the longest wait after a refusal"

- name: generated-time-never-renewed
  breaks: "After a definite refusal the next attempt has the refused time: Masakari calls it a duplicate."
  find: "|| before.attempt.outcome === 'refused';"
  replace: ";"
  test: "after refused the generated time is a new one"

- name: late-write
  breaks: "A request is written however long its sender was stopped after the commit."
  find: "Math.min(until, postUntil))"
  replace: "postUntil)"
  test: "a process that is stopped for more than 2 s after the commit writes nothing"

- name: look-ups-at-once
  breaks: "Two controllers that look at the same moment count as two look-ups."
  find: "if (!isLookUpDue(incident, lookedAt)) return incident;"
  replace: ""
  test: "two empty look-ups, each 20 s"

- name: no-standing-back
  breaks: "A controller that cannot connect to Masakari contends for the lock again at once."
  find: "await leaveToOthers(context, earlier, connection.error);"
  replace: ""
  test: "a controller that cannot connect leaves the host to another"

- name: no-stored-generated-time
  breaks: "Every attempt has a new generated_time, whatever became of the one before."
  find: "isRenewed = isFirst || before.attempt.outcome === 'refused'; const generated_time = isRenewed ? generatedTime : before.attempt.generated_time;"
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
  find: "Math.min(until, postUntil))"
  replace: "until)"
  test: "a POST is not written if the commit took the rest of the time"

- name: proof-not-read-again
  breaks: "Nobody asks the BMC again right before the POST."
  find: "if (await isOnAgain(step, world, context)) return unsent(`${name}:"
  replace: "if ((await isOnAgain(step, world, context)) && false) return unsent(`${name}:"
  test: "a host that is switched on right before the POST"

- name: recorded-after-post
  breaks: "The attempt is committed after its POST instead of before."
  find: "committed = await commit(incident, again, lock, context); if ('failure' in committed) return unsent(committed.failure); const answer = await post(incident, connection, committed.until, context);"
  replace: "answer = await post(incident, connection, Infinity, context); const committed = await commit(incident, again, lock, context); if ('failure' in committed) return unsent(committed.failure);"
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
  find: "uptime) >= livesOnSeconds;"
  replace: "uptime) >= livesOnSeconds * 1e6;"
  test: "a host whose management agent left dies: reported if it lived on for 5 min"

- name: outage-index-ignored
  breaks: "A host that was up between two looks goes on confirming."
  find: "!isNewOutage(facts, outage, last.outage, world);"
  replace: "outage !== last.outage;"
  test: "another outage is confirmed anew"

- name: reboot-forgets
  breaks: "A controller that reboots forgets who was dead."
  find: "(isSameBoot) return last;"
  replace: "(isSameBoot || last) return isSameBoot ? last : undefined;"
  test: "a host that vanishes is dead for whoever had it due there"

- name: second-fall-stands-alone
  breaks: "A host that falls again is no longer one of those that it fell with."
  find: "began, began - calmSeconds),"
  replace: "began, began),"
  test: "a switch that starts twice is no mass evacuation"

- name: stale-return-believed
  breaks: "A controller that did not look for a while believes that a host is back since then."
  find: "reportedAt) return endedAt;"
  replace: "reportedAt) return last.back;"
  test: "who was reported since this controller last looked is back only now"

- name: strangers-have-a-voice
  breaks: "Views count, whoever wrote them."
  find: "&& (peers.length === 0"
  replace: "&& (peers.length >= 0"
  test: "only controllers that Raft knows have a voice"

- name: tidying-is-planned
  breaks: "A dead host that is put in maintenance is taken for planned work, and no longer holds those that fell with it."
  find: "&& (!isSame || last.planned),"
  replace: ","
  test: "who tidies up a dead host has not planned its outage"

# recovery

- name: closed-at-first-sight
  breaks: "An incident ends as soon as its host is up."
  find: "(world.uptime - back) * 1000 >= world.settings.confirmMs;"
  replace: "world.uptime >= back;"
  test: "for 15 s, here"

- name: closed-while-unknown
  breaks: "An incident ends while nobody knows whether Masakari has its notification."
  find: "nextLookUp(incident) !== null;"
  replace: "nextLookUp(incident) === 0;"
  test: "none is closed while a look-up is pending"

- name: dead-for-one-is-closed
  breaks: "An incident ends though most controllers see its host dead."
  find: "againstClosing(host, world) === null ?"
  replace: "againstClosing(host, world) !== undefined ?"
  test: "here and for most others"

- name: disabled-host-returns
  breaks: "A host that an operator had disabled gets VMs after its recovery."
  find: "'') ? before?.disabled :"
  replace: "'') ? undefined :"
  test: "a host that was disabled before its recovery is refused"

- name: failed-look-up-is-empty
  breaks: "A look-up that failed counts as one that found nothing."
  find: "throw new MasakariError(`${host}: look-up failed: ${found.error}`);"
  replace: "return { kind: 'nothing-there', lookedAt };"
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
  find: "shared: 'agents default',"
  replace: "shared: 'default of agents',"
  test: "its secret gives the tokens"

- name: released-setting
  breaks: "A configuration key of a release has another name."
  find: "agent_probe: boolean,"
  replace: "knock: boolean,"
  test: "its configuration with every key is valid"

- name: released-stored-key
  breaks: "A maintenance may have a key that 0.2.0 refuses."
  find: "is.kvValue(overrideShape.properties);"
  replace: "is.kvValue({ ...overrideShape.properties, ticket: is.optional(is.text) });"
  test: "nothing is stored that 0.2.0 would refuse"

# votes

- name: blind-votes-against
  breaks: "A controller that cannot tell keeps a dead host from being recovered."
  find: "!isBack(opinion)) return null;"
  replace: "!isBack(opinion)) return false;"
  test: "the vote: both others cannot read storage"

- name: fallen-only-while-down
  breaks: "A host that was down a moment ago is no evidence of a failing switch."
  find: "uptime) < calmSeconds;"
  replace: "uptime) < -calmSeconds;"
  test: "or back for less than five"

- name: lost-host-holds-nobody
  breaks: "A host that was reported and that Consul has forgotten holds nobody that fell with it."
  find: "began = isLost ? uptime"
  replace: "began = isLost && now < 0 ? uptime"
  test: "a host that was reported holds those that fell with it"

- name: no-limit-per-hour
  breaks: "Any number of hosts is recovered within an hour, one after the other."
  find: "(reported.length < perHour) return"
  replace: "(reported.length < perHour + 99) return"
  test: "two others that were reported within the hour hold a host"

- name: other-matrix-votes
  breaks: "Controllers with another matrix vote like all others."
  find: "if (configuration !== world.digest) return false; if (opinion && opinion.unsure !== null &&"
  replace: "if (configuration === '') return false; if (opinion && opinion.unsure !== null &&"
  test: "the vote: both have another configuration"

- name: planned-work-counts
  breaks: "Hosts in maintenance hold a host that crashes."
  find: "host || other.planned)"
  replace: "host)"
  test: "planned work is no evidence"

- name: tie-recovers
  breaks: "As many controllers against a recovery as for it are enough."
  find: "yes.length > no.length"
  replace: "yes.length >= no.length"
  test: "the vote: the only other one does not"
