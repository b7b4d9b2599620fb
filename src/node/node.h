/*
 * node.h - wires the machines of one node: store, sessions, commands.
 *
 * Sans I/O: the loop (os/) or the simulator delivers events and carries out
 * effects. A worker is one thread's share; its functions are called by that
 * thread alone. What concerns another worker's clients travels as a message
 * through `post`, an effect, and comes back as worker_deliver, an event.
 *
 *   os loop / simulator
 *      | turn, open, input, sent, close, tick, deliver          (events)
 *      v
 *   worker --> session --> command --> store (shared, slot locks)
 *      | post, shutdown, stop reading, close                    (effects)
 *      v
 *   os loop / simulator
 */
#ifndef NODE_NODE_H
#define NODE_NODE_H

#include "node/services/service/api.h"
#include "node/services/service/host.h"

struct node *node_new(const struct node_config *config);
void node_free(struct node *node); /* all sessions are closed first */
/* Connected clients of all workers; any thread. */
uint64_t node_client_count(const struct node *node);

/* Publish the ring-wide directives that a reload has set. A stop before the
 * next tick would lose them, and the old values would override the files. */
void node_publish_settings(struct node *node);

/* Turn the host's Unix time into the ring's (time/README). Any thread. */
uint64_t node_wall_us(const struct node *node, int64_t now_ms,
                      uint64_t host_us);
/* Return a time that has surely passed, by which to load keys. Any thread. */
int64_t node_past_ms(const struct node *node, int64_t host_ms);

/* Start a turn. Return its time, the ring's, in Unix milliseconds. */
int64_t worker_turn(struct worker *worker, int64_t now_ms, uint64_t host_us);
/* After worker_turn: return true if this turn must serve all clients whose
 * input has arrived by now, and not only those of the loop's last wait. */
bool worker_is_rechecking(const struct worker *worker);
/* After worker_turn: the watchdog answered for this worker's links during
 * `busy_ms` of the previous turn (bus/busy.h). */
void worker_was_busy(struct worker *worker, int64_t busy_ms);

/* Stop the node: hand over its work unless is_immediate, then cause the
 * shutdown effect. Returns false if that has happened already. */
bool worker_stop(struct worker *worker, bool is_immediate);
/* Return true while a starting node waits for its peers to connect to it. Any
 * thread. */
bool node_awaits_calls(const struct node *node);

/*
 * A connection was accepted. NULL: refused, and *refusal (a static text,
 * without "-" or CR LF) is to be sent before closing: maxclients, protected
 * mode.
 */
struct session *worker_open(struct worker *worker, const struct open_info *info,
                            const char **refusal);
/*
 * An optional hint before the worker_inputs of several sessions in one turn:
 * the keys of their first commands are prefetched together, so that the waits
 * for memory overlap. At most WORKER_EXPECT_MAX count.
 */
enum { WORKER_EXPECT_MAX = 128 };
struct expected_input {
    struct session *session;
    const char *data;
    size_t size;
};
void worker_expect(struct worker *worker, const struct expected_input *inputs,
                   uint32_t count);
/* Bytes for a session: runs its commands. Size 0 goes on with what it kept. */
void worker_input(struct worker *worker, struct session *session,
                  const char *data, size_t size);
/* Where to receive the next bytes of a large value, see session_room. */
char *worker_room(struct worker *worker, struct session *session, size_t *room);
/* Return true while receives should be short, because memory is scarce. */
bool worker_is_tight(const struct worker *worker);
/* What is to be sent now: first what was kept, then this turn's replies. At
 * most two pieces; returns how many. Borrowed until the next call. */
uint32_t worker_output(struct worker *worker, struct session *session,
                       struct bytes pieces[2]);
/* The socket took `sent` bytes of that; must follow each worker_input before
 * the next session's (the reply buffer is shared). */
void worker_sent(struct worker *worker, struct session *session, size_t sent);
/* The connection is gone or is to be closed: frees the session. */
void worker_close(struct worker *worker, struct session *session);
void worker_deliver(struct worker *worker, struct message *message);
/* What node_effects.read was asked for is there: `got` bytes. */
void worker_fetched(struct worker *worker, struct value_read *read, size_t got);
/* Every 100 ms: time-outs, PAUSE ends, output limits; on worker 0 also the
 * store's tick. rss_bytes 0: unknown. */
void worker_tick(struct worker *worker, uint64_t rss_bytes);
/* Unix milliseconds and monotonic time at which something wants a turn, or
 * INT64_MAX. */
int64_t worker_deadline_ms(const struct worker *worker);
/* Commands parsed, and sessions with whole commands left to run: the loop
 * gives these another turn before it waits. */
bool worker_has_backlog(const struct worker *worker);
/* Return true while most of its clients' commands are reads at other nodes. */
bool worker_mostly_forwards(const struct worker *worker);
/* The first of the sessions with backlog, NULL if none. */
struct session *worker_next_backlog(struct worker *worker);

/* ---- the bus: connections to other nodes; see bus/link.h ---- */

/* A peer's connection was accepted by this worker. NULL: refused (not on
 * loopback without a secret, or not yet); close it. */
struct link *worker_bus_accept(struct worker *worker, const char *address,
                               bool is_loopback);
/* The result of resolve_seed; count is 0 if the lookup failed. */
void worker_seed_resolved(struct worker *worker, uint32_t seed,
                          const struct member_ip *addresses, uint32_t count);
/* The connection that bus_connect asked for stands. */
void worker_bus_connected(struct worker *worker, struct link *link);
void worker_bus_input(struct worker *worker, struct link *link,
                      struct bytes bytes);
/* What is to be sent is link_output(link); then link_sent. When the state is
 * LINK_BROKEN, send what is there once, close, and call this. */
/* The connection is gone, or could not be made: the link is freed. */
void worker_bus_closed(struct worker *worker, struct link *link);
/* After a turn's events, and again after its tick; each time before the output
 * of woken links and sessions: acknowledgements, time-outs, control work. */
void worker_turn_end(struct worker *worker);

/* ---- the commit log: log/log.h ---- */

/* The log of the last life is about to be read: the store takes the hash key
 * and the number that this node had; until the end clients hear LOADING, and
 * this node has no links to others. Before the loops run. */
void node_begin_load(struct node *node);
void node_end_load(struct node *node); /* any thread */
/* Keep the node loading, for at most 3 s, while its ceiling is in the future.
 * Call it before the loops run. */
void node_await_ceiling(struct node *node, int64_t now_ms, int64_t wall_ms);
/* Save what spares the next run its waits. Call it when no other thread uses
 * the node.  */
void node_stopped(struct node *node);
/* Saves ahead of time what workers would have to wait for otherwise. Any
 * thread; who comes second waits. */
void node_save(struct node *node, int64_t wall_ms);
/* When all workers have ended: what the log has missed is written, as far as
 * there is room by now; false: there is more. */
bool node_finish_log(struct node *node);
/* Changes go into `log` from now on (borrowed until node_free); NULL: no more.
 * is_new: what is there already is written, too, as soon as may be. Any thread.
 */
void node_set_log(struct node *node, struct log *log, bool is_new);
/* After each log_done(): replies may have waited for it. Any thread. */
void node_log_moved(struct node *node);

/* For the inbox: messages are chained by the loop. */
struct message **message_link(struct message *message);
void message_free(struct message *message);

#endif
