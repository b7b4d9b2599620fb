/*
 * wait_reason.h - everything that a request can wait for, and the rules of each
 * wait. waits.h applies them.
 *
 *     retry    milliseconds until the request is routed again, unless an event
 *              wakes it earlier. 0 is the end of this turn.
 *     timeout  RUNS; STOPS, because the wait has its own limit or is only
 *              backpressure; or MAY_STOP, while its cause shows progress
 *     from     the steps in which the wait can begin; see op.h
 *
 * The last six are steps themselves, which only an event ends. The names
 * appear in INFO, and the texts in errors.
 */
#ifndef COORD_WAIT_REASON_H
#define COORD_WAIT_REASON_H

/* clang-format off */
#define WAIT_REASONS(X)                                                        \
/*    id           name           retry timeout   from */                      \
    X(TURN,        "turn",        0,    MAY_STOP, ANYWHERE,                    \
      "its next attempt")                                                      \
    X(NO_PRIMARY,  "no_primary",  5,    RUNS,     ROUTING | FORWARDED,         \
      "a reachable primary")                                                   \
    X(NO_QUORUM,   "no_quorum",   50,   RUNS,     ROUTING,                     \
      "a quorum of owners to return")                                          \
    X(HALF,        "half",        20,   STOPS,    ROUTING,                     \
      "half of the ring to be reachable")                                      \
    X(REFUSED,     "refused",     2,    MAY_STOP, ROUTING | FORWARDED | IN_SET,\
      "a primary with enough owners")                                             \
    X(ADMISSION,   "admission",   1,    MAY_STOP, ROUTING | FORWARDED | IN_SET,\
      "enough owners, log space or an earlier write")                          \
    X(LINK_FULL,   "link_full",   5,    MAY_STOP, ROUTING,                     \
      "a congested link")                                                      \
    X(REPLY_SPACE, "reply_space", 1,    STOPS,    ROUTING,                     \
      "large replies to be sent")                                              \
    X(KEY,         "key",         5,    MAY_STOP, ROUTING,                     \
      "a key that is locked or on disk")                                       \
    X(VALUE,       "value",       1,    MAY_STOP, ROUTING,                     \
      "a value from another owner")                                            \
    X(PAUSE,       "pause",       5,    MAY_STOP, ROUTING,                     \
      "writes to resume after a snapshot")                                     \
    X(OWNERSHIP,   "ownership",   5,    RUNS,     ROUTING | PARTS,             \
      "slots that are moving or unavailable")                                  \
    X(STANDIN,     "standin",     5,    RUNS,     ROUTING | FORWARDED,         \
      "enough nodes for a sloppy quorum")                                      \
    X(OWN_WRITE,   "own_write",   5,    STOPS,    ROUTING,                     \
      "the handoff of an earlier write")                                       \
    X(FLUSH,       "flush",       5,    STOPS,    ROUTING,                     \
      "a flush to end")                                                        \
    X(FLUSH_RETRY, "flush_retry", 100,  MAY_STOP, PARTS,                       \
      "every replica set to take the flush")                                   \
    X(TXN_LIMIT,   "txn_limit",   5,    STOPS,    ROUTING,                     \
      "other transactions to end")                                             \
    X(TXN_FINISH,  "txn_finish",  1,    STOPS,    ROUTING,                     \
      "a committed transaction to finish")                                     \
    X(REPLICAS,    "replicas",    5,    RUNS,     PARTS,                       \
      "more replicas")                                                         \
    X(SYNC,        "sync",        20,   RUNS,     PARTS,                       \
      "more logs to be synced")                                                \
    X(PEER,        "peer",        0,    RUNS,     ROUTING,                     \
      "another node's reply")                                                  \
    X(COMMIT,      "commit",      0,    MAY_STOP, ROUTING,                     \
      "owners to confirm the write")                                           \
    X(READ_QUORUM, "read_quorum", 0,    MAY_STOP, ROUTING,                     \
      "owners to confirm the read")                                            \
    X(PARTS,       "parts",       0,    RUNS,     ROUTING,                     \
      "the parts of the command")                                              \
    X(CATCH_UP,    "catch_up",    0,    RUNS,     ROUTING,                     \
      "replicas or logs to catch up")                                          \
    X(SCAN,        "scan",        0,    MAY_STOP, ROUTING,                     \
      "the scan of an index")
/* clang-format on */

enum wait_reason {
#define X(id, name, retry, timeout, from, text) WAIT_##id,
    WAIT_REASONS(X)
#undef X
        WAIT_REASON_COUNT,
    WAIT_NO_TIMEOUT, /* for a request that fails before its deadline */
};

#endif
