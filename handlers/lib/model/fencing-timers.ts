/**
 * The part of `timers.ts` by which a host is fenced, and by which a proof of that expires. All are in
 * seconds. Other code takes them from `timers`.
 */

export const fencingTimers = {
	// BMCs and PDUs

	/**
	 * A host whose BMC reports it off, or that runs its crash kernel, may be recovered this long after
	 * its outage began, even within its grace period.
	 *
	 * With the fast gossip that is installed for fencing, two hosts of a rack without power are
	 * detected within 2 s of each other, so the storm gate still holds both. With default gossip the
	 * gap can reach `detectionSkew`. The first host may then be recovered before the second is
	 * detected. That is safe, because it runs no VMs.
	 */
	powerLossGrace: 4,
	/**
	 * Readings of off that were taken during the grace period are a proof for this long. After that
	 * the host may have booted again, so it is fenced like any other.
	 */
	powerLossProofLifetime: 15,
	/**
	 * A host that failed in a storm is proven off once its BMC has reported off for this long. When
	 * power returns, hosts are switched on one after the other, which takes less time.
	 */
	stormPowerOffProof: 300,
	/**
	 * An older power reading proves nothing, because the host may have been on meanwhile. In a storm
	 * it is kept until `maxPowerReadingGap`, so that the next reading can continue its series.
	 */
	powerReadingLifetime: 60,
	/**
	 * The longest gap in a series of readings, on a device that is too slow to read all its hosts
	 * within `powerReadingLifetime`. It is below `stormPowerOffProof`, so a proof has three readings.
	 */
	maxPowerReadingGap: 180,
	/** Readings begin this far apart, because a BMC can report off once during a reset. */
	powerReadingInterval: 1,
	/**
	 * An older reading of a fencing round proves nothing: the host may have been switched on again, or
	 * its block may have been removed.
	 */
	fencingProofLifetime: 60,
	/**
	 * The BMC is read once more before the notification, unless its last reading is newer than this.
	 */
	powerRecheck: 10,
	/** Most BMCs answer within this time. It limits optional readings, so a dead BMC costs little. */
	bmcResponse: 3,
	/**
	 * A BMC that answers no controller for this long while its host runs must say "on" before its "off"
	 * counts again. It is just below two intervals of the fencing check, so three runs in a row have failed.
	 */
	maxBmcSilence: 540,
	/** Every network detects a power-off within this time. Until then `up` does not contradict it. */
	powerOffDetection: 60,
	/**
	 * A controller whose fencing failed retries this much later than others, which may reach the BMC.
	 */
	fencingHandover: 15,
	/**
	 * A fenced host is powered off again for at most this long after the notification. An evacuation that
	 * takes longer has stalled, and an operator may have started the host on purpose.
	 */
	maxKeepOff: 7200,
	/**
	 * After a loss of KV, a host that Nova does not list may be in a cell that is down. Within this time
	 * such a cell is expected back, and its hosts are recorded again.
	 */
	listedHostsRebuild: 86_400,
	/**
	 * A host is up in Consul within this time of getting its power. A server with much memory spends
	 * most of it in its firmware's self-test.
	 */
	boot: 900,
	/** A host that has booted has started nova-compute within this time, which removes its old copies. */
	computeStart: 300,
	/**
	 * The time for one power-off by a device that has just answered a reading. An agent logs in at
	 * least three times for it, and waits for the power to drop.
	 */
	powerOffTimeout: 120,
	/**
	 * A fencing round blocks other controllers for this long after its last renewal, even if its own
	 * controller dies. It must exceed `clockSkew` plus two renewals.
	 */
	fencingLease: 21,
	/** A round whose agent is still running renews its lease this often. */
	fencingLeaseRenewal: 5,
	/**
	 * A run waits this long for the fencing round that it has started, which is enough for most BMCs.
	 * Then it returns to its other work, and the round goes on.
	 */
	fencingRoundWait: 10,
	/**
	 * A fencing round waits at most this long for a busy device (BMC or PDU), then logs in anyway. It
	 * exceeds `powerOffTimeout` plus a reading. If the process that has locked the device dies, the
	 * lock expires much sooner.
	 */
	deviceWait: 135,
	/** A recovery that waits for a device checks this often whether it is free. */
	devicePoll: 0.1,
	/** Routine readings check this often whether a device is free. Many of them may wait for long. */
	routineDevicePoll: 0.5,
	/**
	 * In a storm, hosts that share a device are read no more often than this, instead of in every
	 * cycle. It leaves time for one missed cycle within `powerReadingLifetime`.
	 */
	sharedDeviceReadingInterval: 20,
	/**
	 * An unreachable host whose BMC has long given the same answer is read no more often than this. A
	 * change is noticed this much later, and the readings still never expire.
	 */
	settledReadingInterval: 30,
	/** A host that is up on some network is read this often. It is below `maxPowerReadingGap`. */
	runningHostReadingInterval: 150,

	// Crash kernels

	/**
	 * A crash kernel's message is a proof for this long. It is repeated every 10 s until the dump is
	 * written, and then the host reboots. The rest allows for one lost message and for `clockSkew`.
	 */
	crashKernelProofLifetime: 40,
	/** A repeated message is stored this often, which is just below the sender's default interval. */
	crashKernelRenewal: 8,
	/** The listener reads this often which hosts are down. It ends when none is left. */
	crashKernelPoll: 5,

	// Ceph's blocklist

	/** One request to Ceph ends within this time. It consists of up to five commands. */
	cephTimeout: 40,
	/**
	 * A client leaves a silent monitor after 30 s, and all clients connect anew after a loss of the
	 * quorum. Once the quorum has stood for this long, every running client has a session again.
	 */
	cephQuorumSettled: 90,
	/**
	 * Cinder's list of pools shows for this long that all volumes are in Ceph. It is renewed after a third of
	 * that time. So a Cinder that fails together with a rack does not prevent the blocks of that rack.
	 */
	poolListLifetime: 600,
	/**
	 * Once a controller has begun to lift a block, the host is not blocked again for this long. It
	 * exceeds `observationLifetime`, `cephTimeout` and `clockSkew` together, so that a late removal
	 * cannot undo a new block.
	 */
	blockLifting: 60,

	// The timed end of a storm's hold

	/**
	 * Hosts of a storm are fenced no earlier than this after the announcement. Operators are promised
	 * two minutes. The rest is for `clockSkew`, and for a check to publish its finding.
	 */
	stormNotice: 165,
	/**
	 * An announcement stands for this long after the last controller has seen no obstacle. So a brief
	 * obstacle, such as a session that Ceph has yet to end, does not start the notice anew.
	 */
	stormNoticeLifetime: 120,
	/** The last port of a repaired switch is back this long after the first, by spanning tree. */
	portsReturn: 60,
	/**
	 * What Ceph and the forecast have shown counts for this long. It is renewed after a third of that
	 * time, which leaves room for `cephTimeout`.
	 */
	stormSurveyLifetime: 90,
	/**
	 * Once a cycle has asked for it, capacity forecasts treat the hosts of a storm as failed for this
	 * long.
	 */
	forecastRequestLifetime: 600,
	/** A capacity forecast is renewed every 10 min, and may take 25. An older one counts as none. */
	forecastLifetime: 2400,
};
