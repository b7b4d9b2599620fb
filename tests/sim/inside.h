/*
 * inside.h - what the files of the world share.
 */
#ifndef SIM_INSIDE_H
#define SIM_INSIDE_H

#include "sim/threads.h"
#include "storage/persist/recovery.h"

enum { CALL_CONNS = 9, TICK_MS = 100, FILES = NODE_FILES, WORKERS_MAX = 4 };

#define START_WALL_MS INT64_C(1790000000000)
#define BUS_PORT 16379

enum event_type {
    EVENT_INPUT,  /* bytes reach a node */
    EVENT_OUTPUT, /* bytes reach a client */
    EVENT_TICK,
    EVENT_MESSAGE, /* between workers */
    EVENT_WAKE,    /* a session wants to be looked at */
    EVENT_TURN,    /* a worker's deadline */
    EVENT_CALL,
    EVENT_RESUME,      /* a suspended worker goes on */
    EVENT_WATCHDOG,    /* or its watchdog answers for it */
    EVENT_FETCHED,     /* the disk was asked for a value, and has none */
    EVENT_SAVE,        /* node_save() was asked for */
    EVENT_LOG,         /* the log's thread has done something, or is to look */
    EVENT_BUS_CONNECT, /* a host hears of a new connection */
    EVENT_BUS_ACCEPT,  /* and its process */
    EVENT_BUS_STANDS,  /* the caller learns that it stands */
    EVENT_BUS_ARRIVES, /* bytes, or an end, at one side */
    EVENT_BUS_PUMP,    /* a side has room to send again */
    EVENT_BUS_STALL,   /* has it stood still for too long? */
};

struct event {
    int64_t at_ms;
    uint64_t order; /* ties: first created first */
    enum event_type type;
    uint32_t node, worker;
    bool keeps_turn;  /* EVENT_INPUT: see sim_send_together() */
    uint32_t side;    /* EVENT_BUS_*: which end it is for */
    uint32_t serial;  /* see threads.c */
    uint64_t life;    /* of the node; an event of an earlier one is dropped */
    uint64_t conn_id; /* not a pointer: it may be gone by then */
    struct buf bytes; /* owned */
    struct message *message;
    sim_on_time *call;
    void *context;
};

struct sim_conn {
    uint64_t id; /* 0: free */
    uint32_t node, worker;
    struct session *session; /* NULL: the node has closed it */
    bool is_waiting;         /* the node is paused: not accepted yet */
    bool is_abandoned;       /* by its client; the worker has yet to notice */
    int64_t delay_ms;
    int64_t last_in_ms, last_out_ms; /* order is kept */
    bool is_held;
    void *context;
    sim_on_executed *on_executed;
    sim_on_bytes *on_bytes;
};

struct sim_worker {
    int64_t deadline_ms; /* an EVENT_TURN is on its way for then; 0: none */
    int64_t busy_ms;     /* for worker_was_busy in its next turn */
    uint64_t *woken;     /* owned; ids of bus sides with something to send */
    uint32_t woken_count, woken_room;
};

struct sim_log_state {
    struct disk *disk; /* owned; NULL: none yet */
    struct log *log;   /* owned; of this life */
    struct log_task task;
    bool is_busy;     /* with that task */
    bool is_loading;  /* until then; nobody changes the store meanwhile: */
    uint64_t digests; /* of its slots */
    int64_t wake_ms;  /* an EVENT_LOG is on its way for then; 0: none */
    int64_t load_began_ms, load_ms;
    int64_t next_load_ms; /* of sim_start_slowly(); 0: by sim_log */
    struct recovery load;
    struct set_recovery *sets; /* owned while an ordered log is loading */
    uint64_t reboots;
    struct disk_found found; /* when this life began */
    uint64_t synced;         /* when the last one ended */
    struct log_stats stats;
};

/* When a long turn began. */
struct busy_turn {
    int64_t from_ms, wall_ms;
};

struct sim_node {
    struct sim *sim;
    struct node *node; /* NULL: not started, or crashed */
    struct settings *settings;
    bool is_set_by_command[SETTING_COUNT]; /* in this life */
    struct sim_worker workers[WORKERS_MAX];
    uint64_t life;   /* counts starts */
    uint64_t losses; /* see sim_losses() */
    int64_t offset_ms, drift_ppm;
    int64_t paused_until_ms;
    int64_t missed_ms; /* by its monotonic clock; see sim_suspend() */
    struct {
        int64_t us, from_ms; /* it shows `us` until then, and runs afterwards */
        int64_t drift_ppm;
    } lease_clock;
    bool is_busy; /* the pause is one of sim_busy */
    struct busy_turn busy;
    int64_t watchdog_ms; /* its next round */
    uint32_t index;
    bool is_down;     /* it wants to be shut down */
    bool is_crashing; /* its effects go nowhere */
    bool is_lost;     /* down, and its host answers nobody */
    struct node_id id;
    bool has_id;
    uint8_t hash_seed[32];
    struct buf files[FILES]; /* owned; what `save` wrote */
    struct sim_log_state log;
};

/* The turn of a worker that is not over yet. */
struct sim_turn {
    bool is_open;
    uint32_t node, worker;
    int64_t at_ms;
};

struct caller { /* of sim_call */
    struct sim_conn *conn;
    struct buf got;
};

struct net; /* net.c */

struct sim {
    bool has_prompt_saves;
    struct sim_config config;
    struct rng rng;
    int64_t now_ms;
    uint64_t next_order, conn_count;
    struct event *heap; /* owned; a binary heap */
    size_t heap_count, heap_room;
    struct sim_node nodes[SIM_NODES_MAX];
    struct sim_conn conns[SIM_CONNS_MAX];
    struct caller callers[SIM_NODES_MAX][CALL_CONNS];
    struct net *net;         /* NULL without a ring */
    struct threads *threads; /* NULL: every turn runs whole */
    int64_t until_ms;        /* of sim_run() */
    uint64_t trace, events;
    struct sim_turn turn; /* with a ring or a log alone */
    bool is_running, is_noisy, sends_together, has_applications;
};

/* sim.c */
void inside_push(struct sim *sim, struct event event);
/* With the order that it has already. */
void inside_push_again(struct sim *sim, struct event event);
/* Begins a turn of a node's worker. The node is up. */
struct worker *inside_turn(struct sim *sim, uint32_t node, uint32_t worker);
/* It may end now: links' output is sent, the deadline noted. */
void inside_turn_end(struct sim *sim, uint32_t node, uint32_t worker);
/* All clients' connections of a node that ends. */
void inside_close_all(struct sim *sim, uint32_t node, bool silent);

/* sim_node.c */
void inside_node_init(struct sim *sim, uint32_t index);
void inside_node_deinit(struct sim *sim, uint32_t index);

/* log_node.c; all do nothing without sim_config.log */
void log_node_start(struct sim *sim,
                    uint32_t node); /* reads back, then opens */
void log_node_event(struct sim *sim, uint32_t node);
void log_node_kick(struct sim *sim, uint32_t node);
/* Before the node is taken to pieces, and after it. */
void log_node_close(struct sim *sim, uint32_t node);
void log_node_crash(struct sim *sim, uint32_t node, bool has_lost_power);
void log_node_forget(struct sim *sim, uint32_t node);
/* A hash of the digests of all slots. */
uint64_t log_node_digest(struct sim *sim, uint32_t node);
void log_node_wipe(struct sim *sim, uint32_t node);

/* net.c */
void net_new(struct sim *sim);
void net_free(struct sim *sim);
void net_connect(struct sim *sim, uint32_t node, uint32_t worker,
                 struct link *link, const char *host, uint16_t port);
/* The link has output, or is broken: remember it for the turn's end. */
void net_wake(struct sim *sim, uint32_t node, uint32_t worker,
              struct link *link);
void net_flush(struct sim *sim, uint32_t node, uint32_t worker);
void net_event(struct sim *sim, const struct event *event);
/* One round of a busy node's watchdog, for a bitmap of workers. */
void net_answer_busy(struct sim *sim, uint32_t node, uint32_t workers,
                     struct busy_turn turn);
/* The node's ends are gone; called before it is freed. */
void net_node_gone(struct sim *sim, uint32_t node, bool silent);

#endif
