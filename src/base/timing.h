/*
 * timing.h - the timings on which the ring's protocols depend, and how they
 * relate. Changing one can break another folder's assumption, so they stand
 * together. The simulator derives its limits from them (tests/sim/bounds.h).
 *
 * An interval that concerns only one file, such as a poll, stays in that file.
 */
#ifndef BASE_TIMING_H
#define BASE_TIMING_H

enum {
    LOOP_TICK_MS = 100, /* drives gossip and the sets; the unit of _TICKS */

    /* Defaults of directives. A unit test compares them with config/. */
    DEFAULT_QUORUM_TIMEOUT_MS = 1000, /* a command waits so long for owners */
    DEFAULT_SLOPPY_AFTER_MS = 3000,   /* a shorter outage only delays writes */
    DEFAULT_NODE_TIMEOUT_MS = 3000,   /* without heartbeats, until SUSPECT */
    DEFAULT_READ_LEASE_MS = 100,      /* a dead holder delays commits so long */

    /* The bus. Its silence, not gossip, starts a failover. */
    LINK_PING_MS = 200,        /* between pings while an answer is awaited */
    LINK_IDLE_PING_MS = 1000,  /* otherwise, so that idle links cost little */
    LINK_SILENT_MS = 400,      /* an answer is overdue: route around the peer */
    LINK_GREETING_MS = 3000,   /* for the handshake */
    BUS_CHECK_MS = 20,         /* between two looks for silent links */
    BUS_STALL_MS = 200,        /* a worker that paused so long judges no peer */
    BUS_DEAD_MS = 2000,        /* a link that is silent so long is redialled */
    BUS_BACKOFF_MS = 50,       /* before the second dial; it then doubles */
    BUS_BACKOFF_MAX_MS = 1000, /* so that a healed link opens again soon */
    BUSY_ROUND_MS = 50,        /* between signs of life during a long command */
    BUSY_STUCK_MS = 30 * 1000, /* a longer command is a failure */

    /* Membership and failure detection. */
    MEMBER_GOSSIP_MS = 1000,   /* one heartbeat, and three exchanges */
    DETECTOR_LATE_MS = 1000,   /* a node that ticks so late was not listening */
    PROBATION_TERM_MS = 30000, /* a flapping node's first term; it doubles */
    CLAIM_ROUND_MS = 1000,     /* a claimant of a number counts a grant */
    CLAIM_PENDING_MS = 1500,   /* a voter grants no other number meanwhile */

    /* Replica sets. An election has no timer: it takes a few round trips. */
    ADMISSION_ROUND_TRIP_MAX_MS = 200, /* the most that elections support */
    ACTING_AFTER_MS = 300,     /* an election gets this long before a fork */
    ABANDONED_AFTER_MS = 400,  /* Sentinel names a silent node so long */
    SET_BEHIND_TICKS = 6,      /* no handover to an owner further behind */
    REPAIR_PATIENCE_TICKS = 4, /* a commit waits so long for one repair */
    FEEDER_STALL_TICKS = 5,    /* without entries, until a feeder is left */
    FEEDER_SHUN_TICKS = 100,   /* until that feeder is tried again */
    SEAL_WAIT_MS = 500, /* for a late seal, which saves a copy's repair */

    /* A lone command's quorum error waits so long for further commands. */
    DISCONNECT_GRACE_MS = 100,

    /* Read leases. */
    RSET_LEASE_MAX_MS = 250, /* a restarted grantor assumes this length */
    LEASE_TICK_MS = 25,      /* between looks for grants that have ended */
    LEASE_IDLE_MS = 2000,    /* without reads, a lease only slows writes */

    /* Hinted handoff. */
    HANDOFF_SILENT_MS = 3000, /* without an answer, a pass starts again */
    HANDOFF_ANSWER_MS = 3000, /* a receiver keeps an answer for its commit */
    HANDOFF_IN_FLIGHT_MS = 10 * 1000, /* a copy's way, with its clock's error */

    /* Pub/Sub feeds. */
    FEED_HEARTBEAT_MS = 400, /* so that an idle feed is not taken for silent */
    FEED_TRUST_MS = 1000,    /* then it may lack a subscription */
    FEED_SILENCE_MS = 2000,  /* without data, or without an ACK */
    FEED_LEASE_MS = 30 * 1000, /* then a silent feed ends */

    /* A disk in trouble. Its node hands over its primaries at once. */
    LOG_RETRY_MS = 500,        /* after the disk has refused a task */
    LOG_REST_MS = 5 * 1000,    /* before a rewrite or growth, after a failure */
    CHECKPOINT_MUTE_MS = 2000, /* for a sync, until other owners stop waiting */

    /* A restart. */
    CEILING_AHEAD_MS = 3000,       /* after a crash, the clock must pass this */
    READINESS_RECONNECT_MS = 4000, /* early clients wait so long for a start */
};

static_assert(LINK_PING_MS + LOOP_TICK_MS < LINK_SILENT_MS,
              "a ping that leaves a tick late must have time for its answer");
static_assert(BUS_CHECK_MS < BUS_STALL_MS && BUS_STALL_MS < LINK_SILENT_MS,
              "a worker must not blame a peer for its own pause");
static_assert(2 * BUSY_ROUND_MS < LINK_SILENT_MS,
              "a node that runs a long command must not look silent");
static_assert(LINK_IDLE_PING_MS + LINK_SILENT_MS < BUS_DEAD_MS,
              "a peer is routed around before its link is closed");
static_assert(LINK_SILENT_MS == DEFAULT_QUORUM_TIMEOUT_MS * 2 / 5 &&
                  LINK_SILENT_MS == DEFAULT_NODE_TIMEOUT_MS * 2 / 15,
              "bus_check.c scales the silence with both timeouts");
static_assert(LINK_SILENT_MS + ACTING_AFTER_MS < DEFAULT_QUORUM_TIMEOUT_MS,
              "a command outlasts the failover of its primary");
static_assert(ABANDONED_AFTER_MS == LINK_SILENT_MS,
              "Sentinel's clients leave a node once it is silent");
static_assert(BUS_DEAD_MS + BUS_BACKOFF_MAX_MS <= DEFAULT_SLOPPY_AFTER_MS,
              "a dead link is redialled before a set forks");
static_assert(2 * MEMBER_GOSSIP_MS < DEFAULT_NODE_TIMEOUT_MS,
              "one lost heartbeat raises no suspicion");
static_assert(LOOP_TICK_MS + DETECTOR_LATE_MS + MEMBER_GOSSIP_MS <
                  DEFAULT_NODE_TIMEOUT_MS,
              "a pause that the detector overlooks raises no suspicion");
static_assert(CLAIM_ROUND_MS < CLAIM_PENDING_MS,
              "a voter keeps its promise while the grant counts");
static_assert(DEFAULT_QUORUM_TIMEOUT_MS / LOOP_TICK_MS >
                      REPAIR_PATIENCE_TICKS &&
                  DEFAULT_QUORUM_TIMEOUT_MS / LOOP_TICK_MS > SET_BEHIND_TICKS &&
                  DEFAULT_QUORUM_TIMEOUT_MS / LOOP_TICK_MS >
                      FEEDER_STALL_TICKS &&
                  DEFAULT_QUORUM_TIMEOUT_MS > SEAL_WAIT_MS,
              "a set stops waiting before its commands time out");
static_assert(LEASE_TICK_MS < DEFAULT_READ_LEASE_MS &&
                  DEFAULT_READ_LEASE_MS <= RSET_LEASE_MAX_MS,
              "the default lease is valid, and spans several checks");
static_assert(RSET_LEASE_MAX_MS * 9 / 8 < ACTING_AFTER_MS,
              "provisional writes do not wait for lease holders");
static_assert(HANDOFF_SILENT_MS <= HANDOFF_ANSWER_MS,
              "an answer is kept for as long as its sender waits");
static_assert(2 * FEED_HEARTBEAT_MS < FEED_SILENCE_MS &&
                  FEED_SILENCE_MS < FEED_LEASE_MS,
              "a feed survives a lost heartbeat, and is silent before it ends");
static_assert(2 * FEED_HEARTBEAT_MS < FEED_TRUST_MS &&
                  FEED_TRUST_MS + 2 * FEED_HEARTBEAT_MS < FEED_SILENCE_MS,
              "a sender doubts a feed before SUBSCRIBE stops waiting for it");
static_assert(CHECKPOINT_MUTE_MS < DEFAULT_SLOPPY_AFTER_MS,
              "the other owners replace a stuck disk before a set forks");
static_assert(CEILING_AHEAD_MS < READINESS_RECONNECT_MS,
              "early clients outlast the wait for the clock after a crash");

#endif
