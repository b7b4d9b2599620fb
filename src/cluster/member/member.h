/*
 * member.h - who belongs to the ring, what they say of themselves, and who
 * seems to be alive: membership, gossip, failure detection.
 *
 * Sans I/O: a state machine of events with the time as an argument. It decides
 * nothing about keys. It knows neither sockets nor links: it asks for messages
 * to be sent to a member, or to a seed whose identity it does not know yet.
 *
 *   FRESH --a numbered member's facts, or founding--> MEMBER
 *   MEMBER: number claimed, majority agreed --> numbered
 *   phase (a fact of this node, set from outside):
 *       JOINING --serves all its slots--> NORMAL (RETURNING, if a restart has
 *                                         emptied some of them)
 *       RETURNING --settled again--> NORMAL
 *   health, of the others: UP <--> SUSPECT --> DOWN; REMOVED is final
 *
 * Facts are versioned; each node publishes its own alone; the higher
 * {incarnation, version} wins. REMOVED outranks all facts of its id.
 *
 * Sources: van Renesse et al., "A Gossip-Style Failure Detection Service"
 * (1998); Das et al., "SWIM" (2002): incarnations, refutation.
 */
#ifndef CLUSTER_MEMBER_MEMBER_H
#define CLUSTER_MEMBER_MEMBER_H

#include "base/buf.h"
#include "base/node_id.h"
#include "base/rng.h"
#include "base/timing.h"
#include "bus/frame.h"
#include "config/subnet.h"
#include "ring/map.h"

enum {
    MEMBER_MAX = 4000,
    MEMBER_REMOVED_MAX = 256, /* beyond it, the ring frees their numbers */
    MEMBER_ERA_MAX = UINT32_MAX / RING_NUMBERS,
    MEMBER_NAME_MAX = 64,     /* data centre, rack */
    MEMBER_ADDRESS_MAX = 255, /* a host name or an IP address */
    MEMBER_SEEDS_MAX = 64,
    MEMBER_SEED_TABLE_MAX = 256, /* seeds plus the addresses of their names */
    MEMBER_TICK_MS = LOOP_TICK_MS,
    MEMBER_SETTINGS_MAX = 64 * 1024,
    MEMBER_LOADED = 1000, /* the progress of a finished load */
};

enum member_phase {
    MEMBER_FRESH,
    MEMBER_JOINING,
    MEMBER_RETURNING,
    MEMBER_NORMAL,
    MEMBER_LEAVING
};
enum member_health { MEMBER_UP, MEMBER_SUSPECT, MEMBER_DOWN, MEMBER_REMOVED };

/* What a node says of itself to be reached and placed. */
struct member_facts {
    char host[MEMBER_ADDRESS_MAX + 1];
    uint16_t port, bus_port; /* of clients, of the bus */
    char dc[MEMBER_NAME_MAX + 1], rack[MEMBER_NAME_MAX + 1];
    double weight; /* > 0 */
    uint32_t workers;
    char version[24]; /* the server's */
    uint16_t *tokens; /* owned by the table in views; ascending */
    uint32_t token_count;
    enum member_phase phase;
    bool is_on_probation; /* it comes and goes: no primary; its own verdict */
    uint64_t *served;     /* JOINING: bitmap over all slots; else NULL */
    /* told now and then, without a new version of the rest */
    uint64_t hint_count;  /* copies kept for others */
    uint64_t oldest_held; /* stamp bits: nothing older is kept; UINT64_MAX */
    uint32_t dirty_slots, unsettled_slots;
    uint64_t keys, memory_bytes, ops_per_s;
};

enum { MEMBER_GAUGES = 10 };

/* Further addresses for cluster clients. */
struct member_cluster {
    char host[MEMBER_ADDRESS_MAX + 1]; /* "": that of its facts */
    uint16_t port;                     /* 0: its cluster_port */
    uint16_t replica_port;             /* 0: none */
};

/* Facts in a gossip section of their own. */
struct member_extras {
    char name[MEMBER_NAME_MAX + 1]; /* node-name, or "" */
    char zone[MEMBER_NAME_MAX + 1]; /* availability-zone, or "" */
    bool is_spare;                  /* started with `ring-role spare` */
    bool declines_slots;            /* see shards/shard_view.c */
    uint16_t tls_port;              /* of clients; 0: none */
    uint16_t cluster_port;          /* cluster-client-port; 0: none */
    uint64_t gauges[MEMBER_GAUGES]; /* load figures, opaque to this module */
    struct member_cluster cluster;
};

enum endpoint_state {
    ENDPOINT_SERVING,
    ENDPOINT_STOPPING,
    ENDPOINT_UNAVAILABLE, /* it can serve no key */
};

/* Where clients are sent to reach a member. A port of 0 means none. */
struct member_endpoint {
    char host[MEMBER_ADDRESS_MAX + 1]; /* "": that of its facts */
    uint16_t port, tls_port, sentinel_port, role_port;
    uint8_t state;          /* enum endpoint_state */
    struct subnets subnets; /* of the clients in its rack */
};

/* A member as others see it. Borrowed until the next step. */
struct member_view {
    struct node_id id;
    uint32_t number; /* 0: none agreed yet */
    uint32_t era;    /* in which it claimed that number */
    enum member_health health;
    const struct member_facts *facts;
    const struct member_extras *extras;
    const struct member_endpoint *endpoint; /* NULL: it announces none */
    uint64_t incarnation, heartbeat;
    int64_t began_ms;    /* wall time, by its own clock: its present life */
    int64_t heard_ms;    /* monotonic: its heartbeat moved last */
    int64_t told_ms;     /* monotonic, about: as of when its load is known;
                          * INT64_MIN: it told none in its present life */
    int64_t up_since_ms; /* its age, by its own account */
    /* Monotonic: it was last heard, or got further in a load than before. The
     * wait for its removal counts from here. */
    int64_t absent_ms;
    int64_t loading_ms; /* monotonic: it last reported a load; 0: never */
    uint32_t loaded_percent;
    bool is_loading; /* another node reads its log; its health is unaffected */
    bool is_self;
};

/* Return a rank that is lower for the member that joined earlier. Numbers alone
 * do not tell, because they are reused. */
static inline uint32_t
member_seniority(uint32_t era, uint32_t number)
{
    return era * RING_NUMBERS + number;
}

struct member_config {
    struct node_id self;
    uint32_t number;           /* from the data directory; 0: none yet */
    uint64_t incarnation;      /* larger than in any life before (wall ms) */
    struct node_id ring;       /* founding id; all zero: not in a ring yet */
    uint8_t hash_seed[32];     /* the ring's, or what to found one with */
    struct member_facts facts; /* of self; copied. tokens: as saved, or none */
    uint32_t vnodes, slot_count;
    struct ring_replicas replicas; /* for picking tokens */
    struct {
        char host[MEMBER_ADDRESS_MAX + 1];
        uint16_t port;
    } seeds[MEMBER_SEEDS_MAX];
    uint32_t seed_count;       /* those that turn out to be this node itself
                                * don't count */
    uint32_t bootstrap_expect; /* nodes needed to found a ring; 0: any */
    int64_t node_timeout_ms;   /* node-timeout-ms */
    uint64_t rng_seed;
    bool frees_at_once; /* for tests: as if MEMBER_REMOVED_MAX were 0 */
    struct bytes saved; /* what `save` was given last; may be empty */
};

/* Called during steps. */
struct member_effects {
    /* a message to a member, or with to == NULL to seed number `seed`; may be
     * lost. `payload` is borrowed. */
    void (*send)(void *self, const struct node_id *to, uint32_t seed,
                 const struct frame *frame);
    /* numbers, tokens, phases, served slots, health or settings of somebody
     * have changed: make a new map, look at members_settings() */
    void (*changed)(void *self);
    /* keep this durably before anything else is sent: number, tokens, ring,
     * members with addresses; what config.saved gets at the next start. False:
     * it could not be kept; asked for again a second later */
    bool (*save)(void *self, struct bytes bytes);
    /* one line for the log: a decision with ids (static or on the stack) */
    void (*log)(void *self, const char *line);
    /* the ring took this node for DOWN, and is about to be told that it lives:
     * the others may have gone on without it */
    void (*was_down)(void *self);
    void *self;
    /* like `save`, but in the background; a later save supersedes it. May be
     * NULL */
    void (*save_later)(void *self, struct bytes bytes);
};

struct members;

/* What was saved is as it was written. */
bool members_saved_is_whole(struct bytes bytes);
/* Return true if it is whole, and lists another member that is not REMOVED. */
bool members_saved_has_peers(struct bytes bytes);

struct members *members_new(const struct member_config *config,
                            const struct member_effects *effects,
                            int64_t now_ms, int64_t wall_ms);
void members_free(struct members *members);

/* Every MEMBER_TICK_MS. */
void members_tick(struct members *members, int64_t now_ms, int64_t wall_ms);
/* A frame of the member family from a peer whose link is proven. Answers are
 * sent with `send` to the same id. Bytes that make no sense are counted and
 * dropped. */
void members_frame(struct members *members, const struct node_id *from,
                   const struct frame *frame, int64_t now_ms, int64_t wall_ms);
/* A numeric IPv4 or IPv6 address. */
struct member_ip {
    char text[64];
};
/* Replace the addresses of configured seed `name`. Each becomes a seed, with an
 * index above the configured ones. Count 0, a failed lookup, has no effect. */
void members_seed_resolved(struct members *members, uint32_t name,
                           const struct member_ip *addresses, uint32_t count);
/* Get the resolved address of a seed ("" if it has none) and the configured
 * seed that it came from. Returns false past the last seed. */
bool members_seed_address(const struct members *members, uint32_t seed,
                          uint32_t *name, struct member_ip *address);
/* A seed turned out to be this node. */
void members_seed_is_self(struct members *members, uint32_t seed);
/* A peer with other facts was met: exchange at once. */
void members_exchange(struct members *members, const struct node_id *with,
                      int64_t now_ms, int64_t wall_ms);
/* This worker's links say: reachable or not. For the local view and as one
 * witness, never as a verdict. */
void members_reached(struct members *members, const struct node_id *id,
                     bool is_reached);
/* That run of a member is alive, but may be too busy to gossip. Advance its
 * heartbeat by the time that has passed; gossip spreads it from here. */
void members_heard_busy(struct members *members, const struct node_id *id,
                        const struct node_life *life, int64_t now_ms,
                        int64_t wall_ms);
/* That run of a member is reading its log, and has got to `progress` of
 * MEMBER_LOADED. This is no heartbeat, and is not gossiped. */
void members_heard_loading(struct members *members, const struct node_id *id,
                           const struct node_life *life, uint32_t progress,
                           int64_t now_ms);
/* This node's next tick is late by `busy_ms`, but its peers heard from it
 * meanwhile, so that time is no outage. */
void members_was_busy(struct members *members, int64_t busy_ms);
/* This node can execute no writes for now (its disk is full): it is on
 * probation until it has been able to for a while. */
void members_hinder(struct members *members, bool is_hindered);
/* Stay on probation, from the next tick, while `until` is not NULL. It is a
 * static phrase for the log. */
void members_yield(struct members *members, const char *until);

/*
 * Two processes with one node id: a copied data directory, or a start of a node
 * whose last process has not ended. Of two that live at one time the one that
 * was there first has the id (lives.c). A proven link shows its peer's life:
 *
 *   MEMBER_WELCOME  it has the id: go on. *ping is not 0: write it a PING with
 *                   this id (LINK_PING_OWN is set); members_shown for its PONG
 *   MEMBER_LATER    not certain yet, or it is over: break the link without a
 *                   word; who lives dials again
 *   MEMBER_TWIN     the other one goes on: refuse it by name
 *
 * started_ms: when its process started, by this node's monotonic clock.
 * since_ms: the link's nonce, which the peer has proved to know, is no older.
 * Asked when a link opens, and again when members have changed. is_counted: the
 * link's own, at first false; members_unlinked when it is lost.
 */
enum member_meeting { MEMBER_WELCOME, MEMBER_LATER, MEMBER_TWIN };
enum member_meeting
members_meet(struct members *members, const struct node_id *id,
             const struct node_life *life, int64_t started_ms, int64_t since_ms,
             int64_t now_ms, bool *is_counted, uint64_t *ping);
void members_shown(struct members *members, const struct node_id *id,
                   const struct node_life *life, uint64_t ping);
void members_unlinked(struct members *members, const struct node_id *id,
                      const struct node_life *life);
/* This life ends, as another has its id; it sent its last frame at heard_ms.
 * What that other life is, if it is not known here, is no new
 * start. */
void members_yielded(struct members *members, const struct node_id *id,
                     const struct node_life *life, int64_t heard_ms);
/* A proven peer, at `where`, has this node's own id: true if this process is
 * one too many: the later one, and the ring has not let it in yet. The peer
 * started `later_ms` after this process. */
bool members_meet_own(struct members *members, const struct node_life *life,
                      int64_t later_ms, const char *where);
/* This process is the wrong one of two: a proven peer at `where` says so, or is
 * the other one. MEMBERS_TWIN for ever; says nothing any more. */
void members_be_twin(struct members *members, const char *where);
struct node_life members_life(const struct members *members);
/* The member's facts here are of this life. Links open before they come, and
 * those of the life before say nothing of what it can do now. */
bool members_knows(const struct members *members, const struct node_id *id,
                   const struct node_life *life);

/* While this is on, a new node claims no number, and so does not join. */
void members_pause_claim(struct members *members, bool is_paused);

/* Own facts. */
void members_set_phase(struct members *members, enum member_phase phase);
void members_set_load(struct members *members, const struct member_facts *load);

/* Own extras. Set the profile before the first tick. */
void members_set_profile(struct members *members, struct bytes name,
                         bool is_spare, uint16_t tls_port,
                         uint16_t cluster_port);
/* A longer name than MEMBER_NAME_MAX is not announced. */
void members_set_zone(struct members *members, struct bytes zone);
void members_set_cluster(struct members *members,
                         const struct member_cluster *cluster);
void members_decline_slots(struct members *members, bool declines);
void members_set_gauges(struct members *members,
                        const uint64_t gauges[MEMBER_GAUGES]);
void members_set_endpoint(struct members *members,
                          const struct member_endpoint *endpoint);

enum member_standing {
    MEMBERS_LOADING,  /* fresh, and no numbered member has been heard */
    MEMBERS_NUMBERED, /* in the ring, with a number: may mint stamps */
    MEMBERS_CUT_OFF,  /* numbered, restarted, and heard nobody in
                       * node-timeout-ms: serves what quorums allow */
    MEMBERS_TWIN,     /* another process has this node's id: serves nobody */
};
enum member_standing members_standing(const struct members *members);
/* False: it has neither founded nor found one. */
bool members_has_ring(const struct members *members);
/* True if this node alone made the ring it is in, and is alone in it. */
bool members_is_alone(const struct members *members);
/* A ring of one that acknowledged a write keeps itself; one that did not joins
 * a larger one of its name. Call once it did; also for a node without a ring
 * that has keys: it joins none. */
void members_wrote(struct members *members);

uint32_t members_self_number(const struct members *members);
void members_hash_seed(const struct members *members, uint8_t seed[32]);
uint32_t members_count(const struct members *members); /* REMOVED included */
bool members_at(const struct members *members, uint32_t index,
                struct member_view *view); /* ordered by id */
bool members_find(const struct members *members, const struct node_id *id,
                  struct member_view *view);
bool members_by_number(const struct members *members, uint32_t number,
                       struct member_view *view);
/* A new map from the present facts; the caller owns it. NULL: not placed. */
struct ring_map *members_map(const struct members *members,
                             const struct ring_replicas *replicas);
/* More than half of all members that are not REMOVED. */
uint32_t members_majority(const struct members *members);

/* Save now what would otherwise be saved within a second. */
void members_flush(struct members *members);

/* node-timeout-ms is another one now. */
void members_set_timeout(struct members *members, int64_t timeout_ms);
/* Ring-wide settings: opaque to this module; the larger version wins, then the
 * larger bytes. Saved when it returns. ERR_LIMIT: above MEMBER_SETTINGS_MAX. */
WARN_UNUSED int members_publish_settings(struct members *members,
                                         uint64_t version, struct bytes bytes);
uint64_t members_settings(const struct members *members, struct bytes *bytes);
/* Return true if a peer has named newer settings that have not arrived yet. */
bool members_awaits_settings(const struct members *members);

bool members_self_is_removed(const struct members *members);

struct member_stats {
    uint64_t bytes_sent, frames_sent, bad_frames;
    uint64_t suspicions, downs, refutations;
};
void members_stats(const struct members *members, struct member_stats *out);

#endif
