/*
 * inside.h - what the files of node/ share.
 *
 * Of a ring: `struct ring` is what the workers of one node have in common
 * (ring.c, settle.c, upkeep.c), `struct bus` one worker's share: peers
 * (peers.c) and links (bus.c). Both are NULL in a node without a ring.
 */
#ifndef NODE_INSIDE_H
#define NODE_INSIDE_H

#include "base/lock.h"
#include "member/ring_view.h"
#include "node/admin/jobs.h"
#include "node/blocked/blocked.h"
#include "node/intake.h"
#include "node/links/dial_fault.h"
#include "node/links/round_trips.h"
#include "node/messages/mail.h"
#include "node/messages/messages.h"
#include "node/messages/queries.h"
#include "node/node.h"
#include "node/readiness.h"
#include "node/reports/datacenters.h"
#include "node/settings/access.h"
#include "node/settings/catalog_sync.h"
#include "node/settings/eviction_rules.h"
#include "node/settings/pinned.h"
#include "node/storage/backup.h"
#include "node/storage/save.h"
#include "node/storage/wait_sync.h"
#include "node/time/ring_time.h"
#include "node/time/time_host.h"
#include "persist/compaction.h"
#include "persist/disk_tier.h"
#include "persist/rewrite.h"

enum message_kind {
    MESSAGE_CLIENTS, /* a CLIENT LIST or KILL on its way round the workers */
    MESSAGE_MONITOR, /* a line for the monitors of one worker */
    MESSAGE_RESUME,  /* CLIENT PAUSE is over or softer */
    MESSAGE_ROUSE,   /* take a turn: something of the ring has changed */
    MESSAGE_SYNCED,  /* log_synced() has risen */
    MESSAGE_CONFIG,  /* a setting of the log was changed within EXEC */
    MESSAGE_OBSERVE, /* a request of the admin port: observe.h */
    MESSAGE_MAIL,    /* letters: mail.h */
};

/* CLIENT LIST or KILL, with copies of all that the query borrows. */
struct clients_job {
    struct client_query query;
    uint64_t *ids;      /* owned */
    char *texts;        /* owned: the tests */
    uint64_t client_id; /* who asked */
    uint64_t count;     /* of the clients that were not listed, but acted on */
    bool kills_asker;   /* who is closed once the answer is there */
    bool is_too_much;   /* the list passes the output limit; its asker, too */
    struct buf lines;
    /* For a relayed command: the start of the answer, and its address. */
    struct buf letter;
    struct mail_address to;
};

struct message {
    struct message *next; /* the inbox's, or the outbox's */
    enum message_kind kind;
    uint32_t origin; /* worker that made it */
    uint32_t to;
    struct clients_job clients; /* MESSAGE_CLIENTS */
    struct buf line;            /* MESSAGE_MONITOR, MESSAGE_MAIL */
    bool is_relayed;            /* MESSAGE_MONITOR: from another node */
    enum setting setting;       /* MESSAGE_CONFIG */

    struct observation *observation; /* MESSAGE_OBSERVE; borrowed */
};

struct bus;
struct coord;
struct fetch;
struct sets;
struct ring;

enum { FETCH_CHAINS = 256, FETCH_VAIN_MOST = 32 };

struct worker {
    struct node *node;
    struct cmd_env *env;
    uint32_t index;
    struct reply reply;      /* of the session whose turn it is */
    struct session *current; /* whose replies are in there; NULL: nobody's */
    struct session *running; /* during worker_input() */
    struct session *first, *last;          /* in the order of their opening */
    struct session *backlog, *backlog_end; /* those that want more */
    struct session *cursor; /* where the housekeeping goes on; NULL: first */
    struct message *outbox; /* did not fit into an inbox; oldest first */
    uint32_t session_count;
    uint32_t sleeper_count; /* sessions with sleep_until_ms */
    int64_t wake_ms;        /* no sleeper wakes earlier */
    int64_t expire_ms; /* more expired keys are dropped; INT64_MAX: each tick */
    uint32_t postponed_count;            /* sessions with is_postponed */
    struct session **monitors;           /* owned array of monitor_count */
    _Atomic uint32_t monitor_count;      /* read by other workers */
    _Atomic uint64_t turns;              /* begun; read by worker 0 */
    _Atomic bool is_roused;              /* a MESSAGE_ROUSE is on its way */
    struct bus *bus;                     /* NULL: no ring */
    struct coord *coord;                 /* likewise */
    struct fetch *fetches[FETCH_CHAINS]; /* owned; by place: fetch.c */
    uint64_t fetch_bytes;                /* being read */
    struct fetch *loads; /* those of collections, oldest first */
    /* places of values that were read and are not back; forgotten together */
    uint64_t vain_places[FETCH_VAIN_MOST];
    uint32_t vain_count;
    int64_t vain_until_ms;
    struct sync_waits sync_waits;
    struct flush *flushes;  /* owned; under way: flush.c */
    uint32_t saver_count;   /* sessions that wait for a save */
    struct log *strict_log; /* of this turn: replies wait for it; or NULL */
    struct session *held, *held_end; /* those that do */
    _Atomic uint32_t held_count;     /* read by the log's thread */
    _Atomic bool waits_for_log;      /* likewise: other nodes wait for it */
    _Atomic bool is_told;            /* a MESSAGE_SYNCED is on its way */
    uint64_t synced_seen;            /* before others' waits were looked at */
    bool has_lost_log;               /* log_has_lost() as this turn began */
    bool has_ended_turn;             /* the log's thread was asked to look */
    struct blocked_clients blocked;
    struct intake intake;
    struct mailbag mailbag;
    struct queries queries;
    struct messages messages;
    uint64_t users_generation;    /* access_review() */
    uint64_t announced_passwords; /* access_tick() */

    /* NULL except during a SYNC; see storage/rdb_sync.h. */
    struct rdb_sync *rdb_sync;
    struct backup_relay *backup_relay;
    struct backup_guest *backup_guest;
};

enum log_state {
    LOG_IDLE,
    LOG_CLEANING,
    LOG_RESCUING, /* what has its place in a damaged segment is written again */
    LOG_REWRITING,
};

/* Keeping the log small: worker 0. */
struct upkeep_log {
    const struct log *log; /* what follows is about it; another one, or none:
                            * all begins anew */
    enum log_state state;
    struct compaction clean;
    struct log_rewrite rewrite;
    struct log_rewrite missed; /* a slot of which the log lacks something */
    bool has_missed;
    int64_t next_ms;       /* monotonic: of the next slice */
    uint64_t clean_below;  /* BGREWRITEAOF: until these segments are gone */
    int64_t search_ms;     /* for room on a full disk: not again before */
    uint64_t search_until; /* in the segments up to there */
    /* disk-max-bytes: disk_limit.c */
    bool is_short; /* cleaning is due whatever else says */
    bool
        evicts_disk_values; /* and what is on disk alone is not worth keeping */
    bool is_stuck;          /* that did not help */
    uint32_t in_vain;       /* ticks or segments without progress */
    uint64_t was_live;      /* at the last tick */
};

/* The nodes that get this one's MONITOR lines. */
struct watchers {
    struct lock lock; /* for changes; taken last */
    struct watcher {
        _Atomic uint16_t node; /* 0: unused */
        int64_t until_ms;
    } list[64];
};

struct node {
    struct cmd_shared shared;
    struct node_effects effects;
    struct worker *workers;
    uint32_t worker_count;
    struct ring *ring; /* NULL: alone for ever */
    struct saving saving;
    struct backup backup;
    struct upkeep_log log_upkeep;
    struct catalog_sync catalog;
    struct access access;
    _Atomic uint32_t own_number;     /* in the ring, for client ids */
    _Atomic bool has_repaired_floor; /* messages.c */
    _Atomic bool is_loading_huge;    /* see fetch.c */
    _Atomic uint32_t loads;     /* node_begin_load calls that have not ended */
    uint64_t told_unreadable;   /* log.c: store_unreadable() */
    int64_t tell_unreadable_ms; /* not again before */
    struct pinned pinned;
    struct watchers watchers;
    struct config_order *config_order; /* owned */

    struct vitals *vitals;         /* owned */
    struct idle_times *idle_times; /* owned */
    struct mistakes *mistakes;     /* the server's; may be NULL */
    struct shard_view *shard_view; /* owned; NULL: no cluster-client-port */
    struct failover *failover;     /* owned; NULL: it directs no clients */
};

struct worker *inside_worker(const struct cmd_call *call);
struct session *inside_session(const struct cmd_call *call);
/* Tells the loop to look at a session again in this turn. */
void inside_wake(struct worker *worker, struct session *session);
/* Stop reading the client's commands until nothing pauses this worker. */
void inside_postpone(struct worker *worker, struct session *session);
/* Takes the message; one that fits into no inbox now is tried again later. */
void inside_post(struct worker *worker, uint32_t to, struct message *message);
void inside_post_again(struct worker *worker);
void clients_job_deinit(struct clients_job *job);
void ring_rouse(struct worker *worker, uint32_t to);
void ring_rouse_all(struct worker *worker);
/* Rouse the workers that coord_workers_to_wake() names. */
void ring_rouse_waiters(struct worker *worker);

/* clients.c */
void clients_ask(struct cmd_call *call, const struct client_query *query);
void clients_deliver(struct worker *worker, struct message *message);
/* As clients_ask(), but append the answer to `letter` and mail it. */
void clients_ask_for(struct cmd_call *call, const struct client_query *query,
                     struct mail_address to, struct bytes letter);
void clients_copy_query(struct clients_job *job,
                        const struct client_query *query);
/* Reply with the sum of several such answers. */
void clients_merge(const struct worker *worker, struct clients_job *job,
                   const struct bytes *parts, uint32_t count,
                   struct reply *reply);
/* Return what this node adds to a new client's id, to make it unique. */
uint64_t clients_id_prefix(struct worker *worker);
/* Return false if the query's ids rule out that node. */
bool clients_may_be_at(const struct client_query *query, uint16_t node);
struct session *clients_find(const struct worker *worker, uint64_t id);

/* monitor.c */
void monitor_feed(struct cmd_call *call);
void monitor_show(void *worker, struct bytes line); /* on all workers */
void monitor_push(struct worker *worker, struct bytes line, bool is_relayed);
void monitor_start(struct cmd_call *call);
/* RESET and the end of the connection end monitoring. */
void monitor_drop(struct worker *worker, struct session *session);
/* Return true if a monitor of this worker has the ring's view. */
bool monitor_wants_ring(const struct worker *worker);
/* Send lines to a node for some seconds. Return false if too many get them. */
bool monitor_subscribe(struct worker *worker, uint16_t node);
void monitor_receive(struct worker *worker, struct bytes line);
void monitor_tick(struct worker *worker);

/* disk_limit.c: each tick, worker 0; the log, and what lives in it */
void disk_limit_tick(struct worker *worker, const struct log_stats *stats,
                     uint64_t live_bytes);

/* fetch.c */
bool host_fetch(struct cmd_call *call, const struct store_key *key,
                const struct disk_extent *away);
void fetch_forget(struct worker *worker, const struct session *session);
void fetch_turn_end(struct worker *worker);
void fetch_end(struct worker *worker); /* the loop has ended, too */

/* flush.c */
void host_flush(struct cmd_call *call, int32_t db);
void flush_forget(struct worker *worker, const struct session *session);
void flush_turn_end(struct worker *worker); /* if there are flushes */
void flush_end(struct worker *worker);      /* the loop has ended */

/* log.c */
/* True: the session's output stays where it is for now. */
bool hold_output(struct worker *worker, struct session *session);
void hold_sent(struct session *session);
void hold_forget(struct worker *worker, struct session *session);
void hold_release(struct worker *worker);
void log_turn(struct worker *worker);
void log_turn_end(struct worker *worker);
void log_tick(struct worker *worker);
int64_t log_deadline_ms(const struct worker *worker);

/* The store belongs to those who read the log back. */
static inline bool
inside_is_reading(const struct worker *worker)
{
    return atomic_load_explicit(&worker->node->shared.loading.is_on,
                                memory_order_acquire);
}

/* ---- one of a ring: peers.c, bus.c, ring.c ---- */

enum {
    BUS_CHECK_MS = 20,   /* between two looks at the links' silence */
    BUS_DEAD_MS = 2000,  /* so long: dial anew */
    BUS_BACKOFF_MS = 50, /* before the second dial; doubles up to */
    BUS_BACKOFF_MAX_MS = 1000,
    BUS_STALL_MS = 200,      /* this worker itself stood still: no verdicts */
    BUS_ALL_PEERS = 32,      /* in larger rings links are dialled on demand */
    BUS_KEPT_MAX = 1 << 20,  /* bytes of a message that waits for its link */
    BUS_GREETINGS_MAX = 128, /* accepted links that have proved nothing yet */
    BUS_ADDRESS_MAX = MEMBER_ADDRESS_MAX + 8,
    RING_LETTERS_MAX = 256, /* messages that wait for worker 0 */
    AGREED_COUNT_MAX = 32,  /* settings of the whole ring */
    AGREED_BYTES = 72,      /* of a value, and its end */
    RING_LOGGED_MAX = 64,   /* refusals that are remembered as logged */
};

/* A message of members that waits for its link: the newest alone. */
struct bus_kept {
    uint8_t type; /* 0: none */
    uint64_t request_id;
    struct buf payload;
};

/* How somebody is dialled: a member, or a seed. */
struct bus_dial {
    struct bus_link *link; /* caller's, in any state but BROKEN; or NULL */
    int64_t next_ms;       /* monotonic; not earlier */
    int64_t backoff_ms;    /* before the dial after that */
    struct bus_kept kept;  /* worker 0 */
    struct dial_fault fault;
};

/* A member as one worker sees it. */
struct bus_peer {
    struct node_id id;
    uint32_t number; /* 0: none yet */
    bool is_gone;    /* REMOVED */
    bool is_lesser;  /* its id is less than this node's */
    bool is_in_other_rack;
    bool is_forgotten; /* members do not know it any more */
    bool has_links;    /* of free_forgotten() */
    bool is_wanted;    /* somebody asked for a link, in a large ring */
    bool is_calling;   /* it has dialled an open link of this worker */
    uint32_t calls;    /* of ring->calls, as last seen */
    struct bus_dial dial;
    struct bus_link *answered;   /* newest OPEN one that it dialled, or NULL */
    struct bus_link *moved_link; /* see replication/host/carrier.h */
    /* worker 0 */
    struct bus_link *sets_link; /* the home link of the same */
    bool is_up;                 /* PEER_REACHABLE was set and not yet missed */
    bool is_doubted;   /* another link broke: nothing was heard since */
    int64_t gossip_ms; /* it said last what it thinks of this node; 0 */
    /* since when other workers have no link to it; 0: they have */
    int64_t unlinked_ms;
    int64_t called_ms; /* since when it has a link to any worker; 0: none */
};

struct bus_seed {
    struct bus_dial dial;
    bool is_self, is_known; /* it is this node; `id` is its */
    struct node_id id;
    bool is_resolving, has_resolved;
    /* as members_seed_address() gives them */
    uint32_t name;
    struct member_ip address;
};

/* Progress of the CLOSING, CLOSED exchange in one direction. */
enum link_close { CLOSE_NONE, CLOSE_PENDING, CLOSE_DONE };

struct bus_link {
    struct link link; /* the first member: what the loop holds */
    struct bus_link *prev, *next;
    struct bus_peer *peer; /* NULL: not known (yet) */
    struct bus_seed *seed; /* NULL: not dialled as a seed */
    uint32_t number;       /* under which coord/ knows it; 0: it does not */
    bool is_ready;         /* dialled, and the answerer has said READY */
    bool is_lost;          /* BROKEN, and everybody was told */
    bool is_surplus;       /* broken by this side: says nothing of the peer */
    bool is_silent;
    /* Accepted, and no frame has come: the caller may drop it as a duplicate.
     */
    bool is_tentative;
    int64_t removed_ms; /* when its peer was seen to be removed; 0: it is not */
    bool is_greeting;   /* accepted, and has not proved itself yet */
    bool is_counted;    /* members know that it is open: members_meet */
    int64_t made_ms;    /* its nonce is as old */
    int64_t open_ms;
    uint8_t peer_level; /* the feature level that the peer supports */
    enum link_close own_close, peer_close; /* this node stops; the peer does */
    char address[BUS_ADDRESS_MAX];
    struct round_trip_probe probe;
    struct clock_probe clock;
};

/* One worker's share. */
struct bus {
    struct bus_peer **peers; /* owned array, ascending by id */
    uint32_t peer_count, peer_room;
    struct bus_peer *by_number[RING_NUMBERS];
    struct bus_seed *seeds; /* worker 0; owned array */
    uint32_t seed_count;
    int64_t lookup_ms; /* seed names were last looked up; 0: never */
    struct bus_link *links;
    uint32_t greeting_count; /* of those, is_greeting */
    struct buf scratch;
    int64_t checked_ms, wake_ms;
    uint32_t roster, epoch; /* of the ring, as last seen */
    uint32_t aborts;        /* stop_state.aborts likewise */
    bool is_active;         /* coord_set_active was called */
    bool owes_closed;       /* some peer_close is pending */
    struct session **due;   /* owned array: session_resume is due */
    uint32_t due_count, due_room;
    _Atomic uint64_t received_bytes, cross_rack_bytes; /* counters for INFO */
};

/* A message of members on its way to worker 0's links. */
struct ring_letter {
    struct ring_letter *next;
    struct node_id to;
    struct bus_kept kept;
};

/* Owned; only one of the three is set. */
struct ring_retired {
    struct ring_retired *next;
    struct ring_map *map;
    void *prefixes; /* struct prefixes or struct policy_rules */
    struct placement *placement;
    uint64_t turns[64]; /* of each worker, when it was retired */
};

/* As CONFIG GET shows them. */
struct agreed_values {
    char text[AGREED_COUNT_MAX][AGREED_BYTES];
};

enum stop_stage {
    STOP_RUNNING,
    STOP_ABORTED,
    STOP_REQUESTED,
    STOP_HANDOVER,
    STOP_CLOSING,
    STOP_DONE,
};

struct stop_state {
    _Atomic enum stop_stage stage;
    _Atomic uint64_t idle_workers;    /* a bit per worker that has finished */
    _Atomic uint64_t drained_workers; /* likewise; see drain() */
    _Atomic uint32_t aborts;
    _Atomic bool is_removed;   /* from the ring */
    int64_t began_ms, next_ms; /* worker 0 */
};

struct feature_state {
    _Atomic uint8_t supported[RING_NUMBERS]; /* valid while it is reachable */
    uint64_t settings_version; /* last read; under the ring lock */
};

/* What the workers share. */
struct ring {
    struct node *node;
    struct sets *sets; /* owned */
    struct ring_view *view;
    struct link_ring link;
    struct ring_replicas replicas;
    uint8_t hash_seed[32]; /* the store's */
    int64_t confirmed_ms;  /* worker 0: see timing_confirm_time() */
    struct lock lock;      /* of what follows */
    struct members *members;
    struct topology *topology;
    struct placement_host *placement; /* owned */
    struct worker *running;           /* whose step this is */
    struct bus_link *answering;       /* where its frame came in; NULL: tick */
    struct ring_letter *letters, *last_letter;
    uint32_t letter_count;
    bool has_wrote;         /* members were told */
    bool is_hindered;       /* likewise: the disk has no room */
    struct buf agreed_text; /* as published, or to be: agreed.c */
    bool is_agreed_new;     /* agreed_text has lines that are not applied yet */
    struct transfer_progress transfer; /* as of the last tick: jobs.c */
    struct ring_retired *old_prefixes;
    struct file_rules file_rules;
    uint64_t logged[RING_LOGGED_MAX];
    uint32_t logged_at;
    /* atomics */
    _Atomic bool is_changed; /* members have: make a new map */
    _Atomic bool is_active;  /* workers coordinate; stays */
    _Atomic bool has_old_prefixes;
    _Atomic bool has_surplus; /* see topology/crowding.h */
    _Atomic uint8_t crowding; /* this node's level, as last reported */
    _Atomic bool is_twin;     /* another process has this id; stays */
    _Atomic uint32_t epoch;   /* rises with the map and with anybody's health */
    _Atomic uint32_t roster;  /* rises with the members */
    _Atomic uint32_t calls[RING_NUMBERS]; /* links that it has dialled */
    _Atomic uint32_t active_count;        /* workers whose coord/ is active */
    _Atomic uint64_t ceiling;             /* as saved */
    _Atomic uint64_t ceiling_mark; /* above this it is to be saved anew */
    struct lock ceiling_lock;      /* while it is */
    _Atomic bool is_save_asked;    /* node_save() is to come */
    _Atomic uint64_t refusals, links_lost; /* counters for INFO */
    /* health.c: a bit per worker that has its link, or needs none */
    _Atomic uint64_t linked_workers[RING_NUMBERS];
    _Atomic uint64_t called_workers[RING_NUMBERS]; /* likewise: is_calling */
    _Atomic bool was_called;   /* by any other node, in this run */
    _Atomic bool awaits_calls; /* see node_awaits_calls() */
    int64_t calls_due_ms;      /* when that wait ends; 0: it has not begun */
    _Atomic bool is_seed[RING_NUMBERS]; /* reached through a seed address */
    struct {
        _Atomic int32_t us;
        _Atomic int64_t clock_offset_ms;
    } round_trips[RING_NUMBERS];
    struct ring_time time;
    struct stop_state stop;
    struct readiness readiness;
    struct feature_state feature;
    struct lag_state lag;
    _Atomic uint64_t home_dc; /* hash of the home's name; 0: none in effect */
    /* ring_config.c, under the lock: the last line of each setting */
    struct applied_line {
        uint64_t version, hash;
    } applied[SETTING_COUNT];
    /* worker 0 */
    struct scaler *scaler; /* owned */
    struct evictions *evictions;
    uint32_t reviewed_rules;                /* rule_review.c */
    int64_t ceiling_wait_ms;                /* restart.c; 0: not waiting */
    uint64_t sets_layout_epoch, sets_epoch; /* that the sets have followed */
    uint32_t sets_health_epoch;
    int64_t sets_transfer_ms;            /* when no repair was last seen, */
    struct stamp sets_committed_through; /* on all members */
    int64_t sets_forks_ms;        /* until when other nodes may have forks */
    uint64_t sets_transfer_bytes; /* and the bytes received until then */
    uint32_t sets_transfer_slots, sets_transfer_left;
    bool is_first_run; /* this process started without a ring */
    uint64_t defaults; /* enum quorum_defaults; written under the lock */
    uint32_t majority; /* of the map's owners; 0 without a map */
    bool is_stale, is_joined;
    bool is_quieting;         /* LOADING, but a command may still be running: */
    uint64_t quiet_turns[64]; /* of each worker, when that began */
    struct ring_retired *retired;
    struct stamp past;           /* the ceiling of the last life */
    struct agreed_values agreed; /* settings of the whole ring, as agreed */
    struct agreed_values own;    /* and as this node has them */
    uint64_t own_version;        /* settings_version() of `own` */
    int64_t node_timeout_ms;     /* as members have it */
    uint64_t load_commands;
    int64_t load_ms;
    struct {
        char host[MEMBER_ADDRESS_MAX + 1];
        uint16_t port;
    } seeds[MEMBER_SEEDS_MAX];
    uint32_t seed_count;
    struct dead_keys *dead_keys;    /* owned */
    struct sickness_host *sickness; /* owned */
};

static inline bool
bus_is_open(const struct bus_link *link)
{
    return link != NULL && link->link.state == LINK_OPEN;
}

/* peers.c: who is to be dialled, and is. */
struct bus *bus_new(const struct worker *worker);
void bus_free(struct worker *worker); /* all links with it */
struct bus_peer *bus_find(const struct bus *bus, const struct node_id *id);
/* Tells coord/ of all links that it does not know, and may. */
void bus_announce_all(struct worker *worker);
/* Takes over members, numbers, removals. */
void bus_refresh(struct worker *worker);
/* Whoever has called any worker since is dialled at once. */
void bus_call_back(struct worker *worker);
void bus_dial_due(struct worker *worker);
/* A member's frame: over a link that is there; worker 0 keeps it for the one
 * that it will have; false: nothing of that. */
bool bus_send(struct worker *worker, const struct node_id *to, uint32_t seed,
              const struct frame *frame);
void bus_keep(struct bus_kept *kept, const struct frame *frame);
void bus_send_kept(struct worker *worker, struct bus_link *link,
                   struct bus_kept *kept);
/* Return true if this worker keeps a link to the member. */
bool bus_needs_link(const struct worker *worker, const struct bus_peer *peer);

/* discovery.c: seed names; worker 0. */
void discovery_tick(struct worker *worker);
/* Return the host to dial for a seed, or NULL if there is none. */
const char *discovery_address(const struct worker *worker, uint32_t index,
                              uint16_t *port);

/* health.c */
/* Publish this worker's links; on worker 0 also cmd_shared.is_unavailable. */
void health_update(struct worker *worker);
/* Return true if no worker lacks its link to the member; any thread. */
bool health_is_linked(const struct ring *ring, uint32_t number);
/* Return true if the member has dialled any worker's open link; any thread. */
bool health_is_called(const struct ring *ring, uint32_t number);

/* bus.c: the links of one worker. */
/* Return the link that carries requests to the member, or NULL. */
struct link *bus_data_link(const struct bus_peer *peer);
struct bus_link *bus_link_new(struct worker *worker, bool is_caller,
                              const struct node_id *expected,
                              const char *address);
void bus_link_free(struct worker *worker, struct bus_link *link);
/* The peer of an OPEN link is who has its id, as far as is known; otherwise the
 * link breaks: false. */
bool bus_meet(struct worker *worker, struct bus_link *link);
/* Tells coord/ of an OPEN link whose number has become known or changed. */
void bus_announce(struct worker *worker, struct bus_link *link);
void bus_break(struct worker *worker, struct bus_link *link,
               const char *reason);
void bus_write(struct worker *worker, struct bus_link *link,
               const struct frame *frame, bool is_asking);
struct link *bus_link_to(struct worker *worker, uint32_t number);
void bus_wake(struct worker *worker, struct link *link);
/* Its link is gone: when to dial again. */
void bus_dial_later(struct worker *worker, struct bus_dial *dial,
                    bool was_good);
void bus_look_at(struct worker *worker, struct bus_link *link);
void bus_end_greeting(struct worker *worker, struct bus_link *link);

/* bus_check.c */
void bus_check(struct worker *worker); /* silence, dials; every 20 ms */
void bus_tick(struct worker *worker);
void bus_turn_end(struct worker *worker);

/* ring_turn.c */
struct ring *ring_new(struct node *node, const struct node_config *config);
void ring_begin(struct node *node); /* all workers are there */
void ring_free(struct ring *ring);  /* after the workers' buses */
void ring_tick(struct worker *worker);
void ring_turn_end(struct worker *worker);
int64_t ring_deadline_ms(const struct worker *worker);

/* ring_members.c */
void ring_members_start(struct ring *ring,
                        const struct node_config *node_config);
void ring_members_end(struct ring *ring);
void ring_members_tick(struct worker *worker);
void ring_members_send_letters(struct worker *worker);
void ring_member_frame(struct worker *worker, struct bus_link *link,
                       const struct frame *frame);

/* ring.c */
/* What a directive of type number or enum says now. */
int64_t ring_setting(const struct ring *ring, enum setting id);
uint64_t ring_key_count(const struct ring *ring);
/* The stamps' time, or one above all stamps of the last run. */
int64_t ring_life_ms(const struct ring *ring, int64_t wall_ms);
/* Around a step of members. */
void ring_enter(struct worker *worker, struct bus_link *answering);
void ring_leave(struct worker *worker);
/* Facts are exchanged with this peer; over `link` if it is not NULL. */
void ring_exchange(struct worker *worker, struct bus_link *link,
                   const struct node_id *with);
/* A link says so: go round this peer at once; or no more. */
void ring_unreachable(struct worker *worker, struct bus_peer *peer);
void ring_reachable(struct worker *worker, struct bus_peer *peer);
/* Return the slot's primary, or RING_NOBODY. The node must have a map. */
uint32_t ring_primary(const struct ring *ring, uint32_t slot);
void ring_log(struct ring *ring, const char *line);
/* One refusal, once for each address and reason. */
void ring_log_refusal(struct ring *ring, const struct bus_link *link);
/* Everybody is to look again; all workers take a turn soon. */
void ring_raise(struct worker *worker);
/* The session is freed. */
void ring_session_closed(struct worker *worker, const struct session *session);
/* session_resume() of it is due at the end of the turn. */
void ring_session_due(struct worker *worker, struct session *session);

/* stop.c: graceful stop. */
void stop_command(struct cmd_call *call); /* SHUTDOWN */
void stop_abort_command(struct cmd_call *call);
void stop_removed(struct worker *worker); /* the ring has removed this node */
/* Handle CLOSING or CLOSED. */
void stop_frame(struct worker *worker, struct bus_link *link, uint8_t type);
void stop_turn_end(struct worker *worker);
int64_t stop_deadline_ms(const struct worker *worker);

/* restart.c; worker 0. */
void restart_tick(struct worker *worker);

/* settle.c: what follows when the members have changed; worker 0. */
void ring_settle(struct worker *worker);
/* Before a log is read: what the members' machine knows of its last life. */
void ring_recall(struct ring *ring);

/* retired.c */
void retired_note_turns(const struct node *node, uint64_t turns[64]);
bool retired_have_turned(const struct node *node, const uint64_t turns[64]);
void retired_free_all(struct ring *ring);
void ring_free_retired(struct ring *ring);
void ring_retire_map(struct ring *ring, struct ring_map *map);
/* A table that others may still be reading; ring->lock is held. */
void ring_retire_placement(struct ring *ring, struct placement *placement);
void ring_retire_prefixes(struct ring *ring, void *prefixes);

/* agreed.c: settings of the whole ring; worker 0. */
void agreed_start(struct ring *ring);
/* Publishes what was set here, takes over what is news. Not before the store
 * has the ring's key. Return false if there was no news. */
bool agreed_take(struct worker *worker);
/* Apply the saved eviction rules, before any key is loaded. */
void agreed_recall(struct ring *ring);
/* Another ring has other ones. */
void agreed_forget(struct ring *ring);
/* SET and DEL of KULA.PREFIX and KULA.DATABASE: any worker. */
const char *agreed_prefix(struct cmd_call *call,
                          const struct prefix_rule *rule);

/* evict.c: shares eviction among the primaries. */
struct evictions *evict_new(void);
void evict_join(struct ring *ring); /* the store is in a ring now */
/* Handle EVICT; any worker. Return false if it is malformed. */
bool evict_frame(struct ring *ring, uint32_t from, struct bytes payload);
bool evict_is_waiting(const struct ring *ring);
/* Worker 0: at the end of its turns, every second, in each tick. */
void evict_ship(struct worker *worker);
void evict_second(struct worker *worker);
void evict_tick(struct worker *worker);

/* upkeep.c: ceiling, settings, load; worker 0. */
void upkeep_start(struct ring *ring, const struct node_config *config);
void upkeep_tick(struct worker *worker);
/* What is agreed on in the ring, and what was set here, is in force then. */
void upkeep_take_settings(struct worker *worker);
/* At the end of each turn, before output is sent. */
void upkeep_ceiling(struct worker *worker);

#endif
