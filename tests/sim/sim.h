/*
 * sim.h - a world in one process: virtual time, nodes, connections, faults.
 *
 * One heap of events, ordered by time and then by order of creation; the
 * earliest is carried out until none is left or time is up. All randomness
 * comes from one seeded generator, so a seed replays its run to the byte;
 * sim->trace is a hash over everything that anybody saw.
 *
 *   client --bytes, delayed, cut anywhere--> connection --> worker of a node
 *          <--bytes, delayed----------------            <--    |       ^
 *                                                              v  net  |
 *                                                        worker of another
 *
 * A node's world is node.h's: its events are fed from here, its effects come
 * back here. Clocks are per node: offset, drift and jumps against the world's
 * time; monotonic time is the world's.
 *
 *   sim.c       the heap, time, clients' connections
 *   sim_node.c  a node's life: start, crash, pause, clock; its effects, files
 *   net.c       the bus: connections between nodes, partitions, resets
 *   sim_call.c  conversations of stories
 */
#ifndef SIM_SIM_H
#define SIM_SIM_H

#include "base/buf.h"
#include "base/rng.h"
#include "cluster/member/ring_view.h"
#include "node/node.h"
#include "support/disk.h"

enum { SIM_NODES_MAX = 20, SIM_CONNS_MAX = 256 };

/* Add this to a swarm's seed for the same run with placement by tokens. */
#define SIM_TOKENS UINT64_C(10000000000)
enum { SIM_VNODES = 8 }; /* of such a run */

/* A ring of all nodes; sim_config.ring == NULL: each node is alone. */
struct sim_ring {
    uint32_t replicas, read_quorum, write_quorum;
    bool is_auto; /* `replicas auto`; set replicas to 3 */
    bool is_strict;
    bool keeps_siblings;     /* conflict-policy */
    uint32_t vnodes;         /* tokens of a node; 0: the default placement */
    uint32_t seeds;          /* how many nodes, from 0 on, are seeds; 0: all */
    uint32_t started;        /* how many start with the world; 0: all */
    int64_t net_delay_ms;    /* at most, of a link one way; jitter on top */
    uint32_t slow_links;     /* one link in so many has 50 KB/s; 0: none */
    int64_t clock_offset_ms; /* at most, either way */
    int64_t drift_ppm;       /* at most, either way */
    int64_t repair_ms;       /* between rounds of anti-entropy; 0: as built */
    uint32_t lean_least;     /* see ring_view.h; 0: its default */
    /* Node i is in data centre i % datacenters: dc1, dc2 and so on. Each has
     * `replicas` copies. 0: all are in dc1. */
    uint32_t datacenters;
    uint32_t racks;       /* node i is in rack i % racks; 0: each in its own */
    int64_t wan_delay_ms; /* between data centres, one way; jitter on top */
    const char *scope, *home; /* NULL: the default */
    bool only_home_votes;
    bool derives_weights; /* from the settings, as a server; else they are 1 */
    bool frees_numbers;   /* after every removal, and not only beyond 256 */
    bool has_level_12;    /* as a ring that has been upgraded and not raised */
};

/* Every node keeps a log. */
struct sim_log {
    enum log_policy policy;
    uint32_t segment_bytes;
    int64_t task_most_ms;    /* a sync, a new file ... takes at most */
    int64_t load_most_ms;    /* reading it back at a start; half as long at
                              * least */
    uint32_t trouble_one_in; /* of so many tasks one finds the disk full, or
                              * unable to sync, for a while; 0: never */
};

struct sim_config {
    uint64_t seed;
    uint32_t nodes;
    uint32_t workers;      /* per node */
    uint32_t slots;        /* 0: 64 */
    uint64_t max_bytes;    /* maxmemory of node 0; 0: none */
    const char *policy;    /* maxmemory-policy; NULL: default */
    int64_t delay_most_ms; /* of a client's connection, each way */
    int64_t rouse_most_ms; /* a worker takes so long to hear another; 0: 2 */
    uint32_t cut_one_in;   /* a piece of bytes is cut this often; 0: never */
    bool compresses;       /* see sim_seed_compresses() */
    const struct sim_ring *ring; /* borrowed, outlives the world */
    const struct sim_log *log;   /* likewise; NULL: memory alone */
};

/* In these seeds, a node compresses every value on arrival, whatever its size,
 * in two of three process runs. So owners differ in their encodings. */
static inline bool
sim_seed_compresses(uint64_t seed)
{
    return seed % 5 < 2;
}

struct sim;
struct sim_conn;
struct sim_files;

/* Called when bytes for a client arrive; `bytes` is borrowed. No bytes: the
 * node has closed the connection. */
typedef void sim_on_bytes(void *context, struct sim_conn *conn,
                          struct bytes bytes);
/* Called right after the node has executed what it was given: `fresh` is what
 * it replied just now, before any delay. The oracle's moment. */
typedef void sim_on_executed(void *context, struct sim_conn *conn,
                             struct bytes fresh, int64_t wall_ms);

struct sim *sim_new(const struct sim_config *config);
void sim_free(struct sim *sim);

uint32_t sim_workers(const struct sim *sim); /* of a node */
struct rng *sim_rng(struct sim *sim);
int64_t sim_now_ms(const struct sim *sim);
/* The civil time: the right one, that of a node's host, and the one that the
 * node goes by, which is its ring's while it is up. */
int64_t sim_true_ms(const struct sim *sim);
int64_t sim_host_ms(const struct sim *sim, uint32_t node);
int64_t sim_wall_ms(const struct sim *sim, uint32_t node);
struct node *sim_node(struct sim *sim, uint32_t node);
struct store *sim_store(struct sim *sim, uint32_t node);
/* The node's map and view of the members. All three are NULL without a ring. */
struct ring_view *sim_ring_view(struct sim *sim, uint32_t node);
struct sets *sim_sets(struct sim *sim, uint32_t node);
struct members *sim_members(struct sim *sim, uint32_t node);
/* Of node 0; in a ring of all nodes. */
void sim_set_setting(struct sim *sim, enum setting id, const char *value);
uint64_t sim_trace(const struct sim *sim);
void sim_trace_add(struct sim *sim, struct bytes bytes);
uint64_t sim_event_count(const struct sim *sim); /* carried out so far */

/* A connection to a worker; NULL if the node refused it or is down. */
struct sim_conn *sim_connect(struct sim *sim, uint32_t node, uint32_t worker,
                             void *context, sim_on_executed *on_executed,
                             sim_on_bytes *on_bytes);
/* A connection begins as kula-ctl's do, with KULA.VIEW NODE, because oracles
 * must tell NOQUORUM from UNCERTAIN. From now on, new ones begin as those of
 * applications do: with the ring's view, and closed in place of those errors.
 */
void sim_connect_applications(struct sim *sim);
/* Until it is turned off, what clients send arrives whole and at once. So a
 * worker reads the input of all its clients in one turn. */
void sim_send_together(struct sim *sim, bool is_on);
/* The client sends; delivered after the connection's delay, in order. */
void sim_send(struct sim *sim, struct sim_conn *conn, struct bytes bytes);
/* The client closes. The pointer dies. */
void sim_disconnect(struct sim *sim, struct sim_conn *conn);
/* While held, nothing the node sends is taken from it (a slow reader). */
void sim_hold_output(struct sim *sim, struct sim_conn *conn, bool hold);
bool sim_is_closed(const struct sim_conn *conn); /* by the node */
struct session *sim_session(struct sim_conn *conn);

/* Calls back at a time; for clients that think. */
typedef void sim_on_time(void *context);
void sim_at(struct sim *sim, int64_t at_ms, sim_on_time *call, void *context);

/* Runs until `until_ms`; false if nothing is left to do before. */
bool sim_run(struct sim *sim, int64_t until_ms);
static inline bool
sim_run_for(struct sim *sim, int64_t ms)
{
    return sim_run(sim, sim_now_ms(sim) + ms);
}

/* All clocks move on by `ms` at once, and nothing happens meanwhile. Nodes see
 * that as a freeze of the whole ring. Hosts' clocks do not drift in it. */
void sim_skip(struct sim *sim, int64_t ms);

/* ---- faults ---- */

/* A node that is down starts with the files it saved and no memory. */
void sim_start(struct sim *sim, uint32_t node);
/* The same, but it takes `load_ms` to read its log, at an even pace. */
void sim_start_slowly(struct sim *sim, uint32_t node, int64_t load_ms);
/* Its memory is lost. silent: nobody is told (the host is gone, its disk keeps
 * what was synced); else its connections are reset at once, and what was
 * written to the log is in the kernel's hands. */
void sim_crash(struct sim *sim, uint32_t node, bool silent);
/* End the process as SHUTDOWN NOW does: sync the log and record the stop. */
void sim_exit(struct sim *sim, uint32_t node);
/* From now on, do that to every node that has finished its stop. */
void sim_exit_when_stopped(struct sim *sim);
struct store *sim_hints(struct sim *sim, uint32_t node); /* or NULL */
bool sim_is_up(const struct sim *sim, uint32_t node);
uint64_t sim_life(const struct sim *sim, uint32_t node); /* counts starts */
/* Counts the crashes and wipes that may have cost it acknowledged writes. */
uint64_t sim_losses(const struct sim *sim, uint32_t node);
/* Forgets the node's files, too: it will be another node. While down. */
void sim_wipe(struct sim *sim, uint32_t node);
/* Like sim_wipe(), but return the node's identity, files and commit log. */
struct sim_files *sim_take_files(struct sim *sim, uint32_t node);
/* Give those to any node that is down, in place of its own. Frees `files`. */
void sim_put_files(struct sim *sim, uint32_t node, struct sim_files *files);
/* What the node has last saved in that file; borrowed. */
struct bytes sim_file(const struct sim *sim, uint32_t node,
                      enum node_file file);
/* `to`, which is down, gets a copy of the files that `from` has now: it will be
 * a node with the same id, and a later life of it. */
void sim_copy(struct sim *sim, uint32_t from, uint32_t to);
/* Nothing reaches it until then; clocks go on, all that came is kept. */
void sim_pause(struct sim *sim, uint32_t node, int64_t until_ms);
/* All its workers are in one long turn until then. It is paused, but its
 * watchdog keeps the links alive (bus/busy.h). sim_pause stops that too. */
void sim_busy(struct sim *sim, uint32_t node, int64_t until_ms);
bool sim_is_paused(const struct sim *sim, uint32_t node);
void sim_clock_jump(struct sim *sim, uint32_t node, int64_t by_ms);
/* In this run, the node follows its host's clock up to so far from the ring's.
 */
void sim_tolerate_skew(struct sim *sim, uint32_t node, int64_t ms);
/* Pause the node with its monotonic clock. If that is hidden from its kernel,
 * the clock of read leases stops too. */
void sim_suspend(struct sim *sim, uint32_t node, int64_t until_ms,
                 bool is_hidden);
/* The clock of read leases stands still until `from_ms`, as in a pause that a
 * hypervisor hides, and then runs at another rate. It runs during sim_pause().
 */
void sim_lease_clock(struct sim *sim, uint32_t node, int64_t from_ms,
                     int64_t drift_ppm);
/* Bytes from one node to another stall, or go on again. */
void sim_cut(struct sim *sim, uint32_t from, uint32_t to, bool is_cut);
bool sim_is_cut(const struct sim *sim, uint32_t from, uint32_t to);
/* What goes from one node to another takes so long, and half of it on top. */
void sim_slow(struct sim *sim, uint32_t from, uint32_t to, int64_t delay_ms);
/* Delay until then whatever one worker sends from now on over its present
 * connections, as lost packets do. The node's other workers overtake it. */
void sim_stall_worker(struct sim *sim, uint32_t node, uint32_t worker,
                      int64_t until_ms);
/* Limit what one node sends to another, on each connection. */
void sim_limit(struct sim *sim, uint32_t from, uint32_t to,
               int64_t bytes_per_ms);
/* The same, to 50 KB/s. */
void sim_throttle(struct sim *sim, uint32_t from, uint32_t to);
bool sim_is_throttled(const struct sim *sim, uint32_t from, uint32_t to);
/* Give all links full bandwidth. */
void sim_unthrottle(struct sim *sim);
/* Both ways between two sets of nodes (bit i: node i). */
void sim_partition(struct sim *sim, uint32_t one, uint32_t other);
void sim_heal(struct sim *sim); /* all links; pauses and crashes stay */
/* Resets a random connection between nodes, if there is one. */
void sim_reset_one(struct sim *sim);
/* Reset every connection between two nodes. All bytes in flight are lost. The
 * nodes notice after the link's delay, or when a partition between them ends.
 */
void sim_reset_between(struct sim *sim, uint32_t a, uint32_t b);
/* One in 16 writes of a node's small files takes seconds. End that, for a test
 * that times the effect of another fault. */
void sim_keep_saves_prompt(struct sim *sim);
/* Every log line of a node is printed. */
void sim_be_noisy(struct sim *sim);
/* The largest backlog that any link between nodes had. */
size_t sim_unsent_most(const struct sim *sim);
/* All bytes that nodes have sent to each other. */
uint64_t sim_bus_bytes(const struct sim *sim);

struct log *sim_log(struct sim *sim, uint32_t node); /* NULL: none */
struct disk *sim_disk(struct sim *sim, uint32_t node);
/* log_synced() and log_stats() when its last life ended. */
uint64_t sim_log_synced(struct sim *sim, uint32_t node,
                        struct log_stats *stats);

/* ---- conversations ---- */

/* A whole conversation on a connection of its own: sends `line` (split as
 * redis-cli would), runs until the reply is whole; the reply's bytes, as a
 * string valid until the next call; "" if the node closed the connection or
 * is down, or did not answer for a minute. */
const char *sim_call(struct sim *sim, uint32_t node, const char *line);
/* The same on a connection that stays (0 .. 7), for MULTI and the like. */
const char *sim_call_on(struct sim *sim, uint32_t node, uint32_t which,
                        const char *line);
/* Inline commands, each with its end of line, at once; nobody waits. */
void sim_say(struct sim *sim, uint32_t node, uint32_t which, const char *lines);
/* What has come since, as soon as it is so many replies; as sim_call(). */
const char *sim_hear(struct sim *sim, uint32_t node, uint32_t which,
                     uint32_t count);

/* RESP: bytes of the first whole reply in `bytes`, 0 if it is not whole. */
size_t sim_reply_size(struct bytes bytes);
/* Turn inline commands into arrays. Only those are parsed ahead. */
void sim_to_arrays(struct buf *commands);
/* RESP array of the words. */
void sim_command(struct buf *out, const struct bytes *args, uint32_t count);

#endif
