/*
 * inside.h - what the core of a node shares.
 *
 * Features use service/api.h instead, and keep their state to themselves.
 * utils/lint/inside.table lists the files that may include this one.
 */
#ifndef NODE_INSIDE_H
#define NODE_INSIDE_H

#include "base/lock.h"
#include "cluster/member/ring_view.h"
#include "cluster/replication/host/outage.h"
#include "node/admin/clients.h"
#include "node/intake.h"
#include "node/links/bus.h"
#include "node/messages/messages.h"
#include "node/node.h"
#include "node/storage/log_upkeep.h"
#include "node/storage/wait_sync.h"
#include "node/time/ring_time.h"
#include "storage/persist/disk_tier.h"

enum message_kind {
    MESSAGE_CLIENTS, /* a CLIENT LIST or KILL on its way round the workers */
    MESSAGE_MONITOR, /* lines wait for the monitors of one worker */
    MESSAGE_RESUME,  /* CLIENT PAUSE is over or softer */
    MESSAGE_ROUSE,   /* take a turn: something of the ring has changed */
    MESSAGE_SYNCED,  /* log_synced() has risen */
    MESSAGE_CONFIG,  /* a setting of the log was changed within EXEC */
    MESSAGE_OBSERVE, /* a request of the admin port: observe.h */
    MESSAGE_MAIL,    /* letters: mail.h */
};

struct message {
    struct message *next; /* the inbox's, or the outbox's */
    enum message_kind kind;
    uint32_t origin; /* worker that made it */
    uint32_t to;
    struct clients_job clients; /* MESSAGE_CLIENTS */
    struct buf line;            /* MESSAGE_MAIL */
    bool is_relayed;            /* MESSAGE_MONITOR: from another node */
    enum setting setting;       /* MESSAGE_CONFIG */

    struct observation *observation; /* MESSAGE_OBSERVE; borrowed */
};

struct bus;
struct coord;
struct sets;
struct ring;

/* In units of base/ticks.h. Any worker reads it. */
struct service_time {
    _Atomic uint64_t total, longest;
};

struct worker {
    struct node *node;
    struct cmd_env *env;
    uint32_t index;
    void *states[SERVICE_IDS]; /* owned; see worker_state() */
    uint64_t timed_rows;       /* services.c: a bit for each with a deadline */
    int64_t steps_since_ms;    /* since when steps wait; INT64_MAX: none do */
    int64_t steps_due_ms;      /* when they are requested; INT64_MAX: never */
    bool has_event;            /* this turn had bytes, a message or a tick */
    uint64_t rss_bytes;        /* as of this tick; 0: unknown */
    struct reply reply;        /* of the session whose turn it is */
    struct session *current;   /* whose replies are in there; NULL: nobody's */
    struct session *running;   /* during worker_input() */
    struct session *first, *last;          /* in the order of their opening */
    struct session *backlog, *backlog_end; /* those that want more */
    struct session *cursor; /* where the housekeeping goes on; NULL: first */
    struct message *outbox; /* did not fit into an inbox; oldest first */
    uint32_t session_count;
    uint32_t sleeper_count; /* sessions with sleep_until_ms */
    int64_t wake_ms;        /* no sleeper wakes earlier */
    int64_t expire_ms; /* more expired keys are dropped; INT64_MAX: each tick */
    uint32_t postponed_count;       /* sessions with is_postponed */
    struct session **monitors;      /* owned array of monitor_count */
    _Atomic uint32_t monitor_count; /* read by other workers */
    _Atomic uint64_t turns;         /* begun; read by worker 0 */
    _Atomic bool is_compressing;    /* see housekeeping_arrivals() */
    _Atomic bool is_roused;         /* a MESSAGE_ROUSE is on its way */
    struct bus *bus;                /* NULL: no ring */
    struct coord *coord;            /* likewise */
    struct sync_waits sync_waits;
    struct flush *flushes; /* owned; under way: flush.c */
    int64_t reclaim_ms;    /* likewise: when flushed keys are freed next, */
    bool was_busy; /* and whether a turn has had an event since the last time */
    struct log *strict_log; /* of this turn: replies wait for it; or NULL */
    struct session *delayed, *delayed_end; /* those that do */
    _Atomic uint32_t delayed_count;        /* read by the log's thread */
    _Atomic bool waits_for_log; /* likewise: other nodes wait for it */
    _Atomic bool is_told;       /* a MESSAGE_SYNCED is on its way */
    uint64_t synced_seen;       /* before others' waits were looked at */
    bool has_lost_log;          /* log_has_lost() as this turn began */
    bool has_ended_turn;        /* the log's thread was asked to look */
    struct intake intake;
    struct messages messages;
    struct service_time times[64]; /* by row of services.c */
};

struct node {
    struct cmd_shared shared;
    struct node_effects effects;
    struct worker *workers;
    uint32_t worker_count;
    struct ring *ring;         /* NULL: alone for ever */
    struct catalog *catalog;   /* owned */
    void *states[SERVICE_IDS]; /* owned; see node_state() */
    struct upkeep_log log_upkeep;
    _Atomic uint32_t own_number;     /* in the ring, for client ids */
    _Atomic bool has_repaired_floor; /* messages.c */
    _Atomic uint32_t loads; /* node_begin_load calls that have not ended */

    struct mistakes *mistakes; /* the server's; may be NULL */
};

void inside_end_pause(struct worker *worker, struct session *session);
/* Let the postponed sessions try again. */
void inside_resume(struct worker *worker);
/* Takes the message; one that fits into no inbox now is tried again later. */
void inside_post(struct worker *worker, uint32_t to, struct message *message);
void inside_post_again(struct worker *worker);
/* Rouse the workers that coord_workers_to_wake() names. */
void ring_rouse_waiters(struct worker *worker);

/* flush.c */
void host_flush(struct cmd_call *call, int32_t db);
void flush_forget(struct worker *worker, const struct session *session);
void flush_turn_end(struct worker *worker); /* if there is anything to free */
void flush_end(struct worker *worker);      /* the loop has ended */

/* log.c */
/* True: the session's output stays where it is for now. */
bool delay_output(struct worker *worker, struct session *session);
void delay_sent(struct session *session);
void delay_forget(struct worker *worker, struct session *session);
void delay_release(struct worker *worker);
void log_turn(struct worker *worker);
void log_turn_end(struct worker *worker);
int64_t log_deadline_ms(const struct worker *worker);

/* ---- a ring ---- */

enum {
    RING_LETTERS_MAX = 256, /* messages that wait for worker 0 */
    RING_LOGGED_MAX = 64,   /* refusals that are remembered as logged */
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
    struct worker *running;     /* whose step this is */
    struct bus_link *answering; /* where its frame came in; NULL: tick */
    struct ring_letter *letters, *last_letter;
    _Atomic uint32_t letter_count; /* also read without the lock */
    bool has_wrote;                /* members were told */
    bool is_hindered;              /* likewise: the disk has no room */
    struct ring_retired *old_prefixes;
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
    struct bus_failures failures;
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
    _Atomic uint64_t sent_bytes[RING_NUMBERS]; /* see bus_sent_bytes() */
    struct ring_time time;
    struct stop_state stop;
    _Atomic uint64_t home_dc; /* hash of the home's name; 0: none in effect */
    /* worker 0 */
    int64_t ceiling_wait_ms;                /* restart.c; 0: not waiting */
    uint64_t sets_layout_epoch, sets_epoch; /* that the sets have followed */
    uint32_t sets_health_epoch;
    int64_t sets_transfer_ms;            /* when no repair was last seen, */
    struct stamp sets_committed_through; /* on all members */
    struct outage minority_outage;       /* minority.c */
    int64_t sets_forks_ms;        /* until when other nodes may have forks */
    uint64_t sets_transfer_bytes; /* and the bytes received until then */
    uint32_t sets_transfer_slots, sets_transfer_left;
    bool is_first_run; /* this process started without a ring */
    uint32_t majority; /* of the map's owners; 0 without a map */
    bool is_stale, is_joined;
    bool is_quieting;         /* LOADING, but a command may still be running: */
    uint64_t quiet_turns[64]; /* of each worker, when that began */
    struct ring_retired *retired;
    struct stamp past;       /* the ceiling of the last life */
    int64_t node_timeout_ms; /* as members have it */
    uint64_t load_commands;
    int64_t load_ms;
    struct {
        char host[MEMBER_ADDRESS_MAX + 1];
        uint16_t port;
    } seeds[MEMBER_SEEDS_MAX];
    uint32_t seed_count;
};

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
uint64_t ring_key_count(const struct ring *ring);
/* The stamps' time, or one above all stamps of the last run. */
int64_t ring_life_ms(const struct ring *ring, int64_t wall_ms);
/* Facts are exchanged with this peer; over `link` if it is not NULL. */
void ring_exchange(struct worker *worker, struct bus_link *link,
                   const struct node_id *with);
/* A link says so: go round this peer at once; or no more. */
void ring_unreachable(struct worker *worker, struct bus_peer *peer);
void ring_reachable(struct worker *worker, struct bus_peer *peer);
/* One refusal, once for each address and reason. */
void ring_log_refusal(struct ring *ring, const struct bus_link *link);
/* Everybody is to look again; all workers take a turn soon. */
void ring_raise(struct worker *worker);
/* The session is freed. */
void ring_session_closed(struct worker *worker, const struct session *session);
/* session_resume() of it is due at the end of the turn. */
void ring_session_due(struct worker *worker, struct session *session);

/* restart.c; worker 0. */
void restart_tick(struct worker *worker);

/* settle.c: what follows when the members have changed; worker 0. */
void ring_settle(struct worker *worker);
/* Before a log is read: what the members' machine knows of its last life. */
void ring_recall(struct ring *ring);

void retired_free_all(struct ring *ring);
void ring_free_retired(struct ring *ring);
void ring_retire_map(struct ring *ring, struct ring_map *map);

/* upkeep.c: ceiling, settings, load; worker 0. */
void upkeep_start(struct ring *ring, const struct node_config *config);
void upkeep_settings(struct worker *worker);
void upkeep_tick(struct worker *worker);
/* What is agreed on in the ring, and what was set here, is in force then. */
void upkeep_take_settings(struct worker *worker);
/* At the end of each turn, before output is sent. */
void upkeep_ceiling(struct worker *worker);

#endif
