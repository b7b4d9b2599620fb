/*
 * set_world.h - the owners of one replica set, with simulated keys, disks,
 * links and failure detectors. There is no time: each step is chosen at random.
 *
 * A key's value is a version, and each version knows the one that it replaced.
 * So a value shows every write that it includes.
 */
#ifndef SIM_SET_WORLD_H
#define SIM_SET_WORLD_H

#include "base/rng.h"
#include "ring/map.h"
#include "set_resend.h"

enum { KEYS = 4, WAITERS_MAX = 64, READERS = 2, NODES_MAX = RING_OWNERS_MAX };

struct keys {
    uint32_t version[KEYS]; /* 0 before the first write */
};

struct version {
    uint32_t parent, depth;
    struct rset_request writer;
};

struct reply {
    uint64_t sequence;
    struct keys keys; /* the versions that the write made or saw */
};

/* A reply that waits for its commit. */
struct waiter {
    struct rset_ticket ticket;
    struct rset_request request;
    struct reply reply;
};

/* A conditional write changes its keys only if the first has an even version.
 */
struct command {
    uint8_t keys[2];
    uint8_t is_conditional;
};

struct request {
    struct rset_request id;
    uint64_t attempt;
    struct command command;
};

struct reader {
    enum { READ_IDLE, READ_ASKING, READ_LOOKED_UP } state;
    struct rset_read read;
    struct rset_ticket ticket;
    struct keys at_least, result;
};

enum restart {
    RESTART_CRASH,   /* the commit log is intact */
    RESTART_POWER,   /* what was not synced may be lost */
    RESTART_EMPTY,   /* everything is lost */
    RESTART_DAMAGED, /* a key is lost */
    RESTART_ORDERLY, /* only the checkpoint is kept */
};

struct owner {
    struct world *world;
    uint32_t id;
    struct rset *set; /* NULL while it is down */
    uint64_t run, last_tenure;
    struct keys keys;
    enum rset_start next_start;
    bool is_stopping;
    bool has_lost;        /* and is not whole again yet */
    bool has_handed_over; /* what it has lost */
    bool hears[NODES_MAX];
    bool is_detector_slow; /* it notices no failure */

    struct byte_queue disk; /* a checkpoint, and the records after it */
    size_t synced_records;

    uint32_t uncompared[NODES_MAX]; /* keys, for each follower under repair */
    bool is_comparison_paused;
    uint32_t wanted; /* keys to fetch again */

    struct resend resend;
    uint32_t route;
    bool is_retired; /* a primary has dropped its replies */
    struct waiter waiters[WAITERS_MAX];
    uint32_t waiter_count;
    struct request executing[NODES_MAX]; /* of each session */
    uint32_t executing_sessions;         /* a bit for each */
    struct reader readers[READERS];
};

struct link {
    struct byte_queue messages;
    struct byte_queue stale; /* of a closed connection; they may still arrive */
    bool is_held, has_unreported_loss;
};

struct world_totals {
    uint64_t writes, reads, duplicates, uncertain, tenures, repairs, mixed;
    uint64_t messages;
    uint64_t distant_bytes;             /* of bodies, between data centres */
    uint64_t fed_messages, fed_repairs; /* from feeders */
};

struct world {
    struct rng rng;
    struct rset_options options;
    struct owner nodes[NODES_MAX];
    struct link links[NODES_MAX][NODES_MAX];
    uint32_t preferred; /* as the primary; may be RSET_NO_OWNER */
    uint32_t avoided; /* a bit for each on probation; the others want to lead */
    uint32_t slow;    /* a bit for each owner whose repair does not end */
    uint32_t sites;   /* owner i is in data centre i % sites; 0: there is one */
    uint32_t turn;    /* see rset_note_distant() */
    bool has_journal; /* every request also writes key 0 */
    bool has_threads; /* events reach a set while its writes execute */
    bool is_noisy;

    struct buf reasons;  /* lines from `explain`; owner 0 is called A */
    struct buf versions; /* of struct version */
    struct buf prefixes; /* the keys at each position */
    struct keys committed;
    bool has_lost_any, has_lost_too_much;
    struct world_totals totals;
    char failure[160]; /* the first */
};

#define FOR_NODES(world, each)                                                 \
    for (struct owner *each = (world)->nodes;                                  \
         each < (world)->nodes + (world)->options.owners; each++)

/* ---- set_world.c: the network and the scheduler ---- */

enum traffic { TRAFFIC_SET, TRAFFIC_REQUEST, TRAFFIC_ANSWER };

/* Of `options`, only the sizes and waits_for_sync are used. */
struct world *world_new(uint64_t seed, const struct rset_options *options);
void world_free(struct world *world);
uint32_t world_random(struct world *world, uint32_t bound);
void world_fail(struct world *world, const char *format, ...) PRINTF_LIKE(2, 3);
void world_trace(const struct owner *node, const char *event);
void world_send(struct owner *from, uint32_t to, enum traffic traffic,
                struct bytes message);
/* Stop or resume delivery in both directions. */
void world_hold(struct world *world, uint32_t a, uint32_t b, bool is_held);
void world_isolate(struct world *world, uint32_t a, bool is_held);
void world_reset_link(struct world *world, uint32_t from, uint32_t to);
/* Send what is due on one link, and deliver it. */
void world_tell(struct owner *from, struct owner *to);
void world_step(struct world *world);
/* Run until nothing is due. It is a failure if that never happens. */
void world_settle(struct world *world);
/* Let so many of the host's ticks pass, with many steps after each. */
void world_tick(struct world *world, uint32_t ticks);
/* The running primary with the highest tenure, or NULL. */
struct owner *world_primary(struct world *world);

/* ---- set_owner.c: the host of a set ---- */

void owner_start(struct owner *node);
void owner_stop(struct owner *node, enum restart how);
/* Lose a key without a restart. */
void owner_damage(struct owner *node);
/* Return true if one more owner can lose its data without losing a commit. */
bool owner_may_lose(const struct owner *node, enum restart how);
bool owner_sync(struct owner *node);
bool owner_compare_key(struct owner *node, uint32_t follower);
/* Give a key a new version, and add that change to `changes`. */
void owner_change_key(struct owner *node, uint32_t key,
                      const struct rset_request *writer, struct buf *changes);

/* ---- set_clients.c: each owner's coordinator ---- */

void client_write(struct owner *node);
void client_read(struct owner *node);
/* The primary drops the replies of `coordinator`, as if it were silent. */
void client_retire(struct owner *primary, struct owner *coordinator);
void client_receive(struct owner *node, enum traffic traffic,
                    struct bytes message);
/* Complete the executing writes, or lose them as in a crash. */
void client_end_writes(struct owner *node, bool are_lost);
bool client_step(struct owner *node);
bool client_is_waiting(const struct owner *node);

/* ---- check_set.c: the oracles ---- */

/* Check that `writer` may write the key now, and return its new version. */
uint32_t check_new_version(struct world *world, uint32_t parent,
                           const struct rset_request *writer);
bool check_includes(const struct world *world, uint32_t later,
                    uint32_t earlier);
/* These versions are said to be committed. Zeroes are skipped. */
void check_committed(struct world *world, const struct keys *keys);
void check_prefix(const struct owner *node, struct position position);
void check_owner(struct owner *node);
/* The running owners have a primary and equal copies, and no client waits. */
void check_converged(struct world *world);

static inline uint32_t
world_voters(const struct world *world)
{
    return world->options.owners -
           (uint32_t)__builtin_popcount(world->options.learners |
                                        world->options.away);
}

static inline bool
world_is_distant(const struct world *world, uint32_t a, uint32_t b)
{
    return world->sites > 1 && a % world->sites != b % world->sites;
}

#endif
