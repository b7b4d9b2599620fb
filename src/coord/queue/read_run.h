/*
 * read_run.h - keep a connection's forwarded reads in one item.
 *
 * An item for each read would cost more than the read itself. So leased reads
 * of one key that follow each other share an item, called a run. Each has only
 * a ticket. Replies that this node makes between them are kept in the run too.
 *
 *     pipeline   GET a   GET b (local)   GET c   SET d   GET e
 *     queue      [ticket, reply of b, ticket]    [SET]   [ticket]
 *
 * A run is sent from the start, and is answered with its last read. It never
 * waits or has a batch. A read that must run again, or whose reply does not
 * fit, is split off as an ordinary item.
 *
 * Each read counts as a command for serials, precedence and limits. Its key is
 * chained by slot until it is answered. The run itself has no keys.
 */
#ifndef COORD_QUEUE_READ_RUN_H
#define COORD_QUEUE_READ_RUN_H

#include "coord/quorum.h"
#include "coord/state.h"

enum { READ_RUN_MAX = 64 };

/* Add a located read of one key to an open run, or to a new one if that is
 * NULL. The caller must send the ticket. */
struct ticket *read_run_add(struct coord *coord, struct queue_item *run,
                            const struct cmd_call *call,
                            const struct store_key *key);
/* Add replies behind a run's last read. Return false if they do not fit. */
bool read_run_add_text(struct queue_item *run, struct bytes text);
/* Append an answered run's replies. Return the bytes of its reads' own. */
size_t read_run_collect(const struct queue_item *run, struct client *client,
                        struct buf *out);
/* Replace an unanswered ticket by a sent item, which the caller must answer or
 * return. The reads before and after it stay in runs. */
struct queue_item *read_run_split(struct coord *coord, struct ticket *ticket);

static inline bool
read_run_is_silent(const struct client *client)
{
    return (client->flags & (CLIENT_REPLY_OFF | CLIENT_REPLY_SKIP)) != 0;
}

static inline bool
read_run_has_quorum(const struct coord *coord, const struct queue_item *run,
                    const struct cmd_call *call)
{
    struct quorum quorum = quorum_of_call(coord, call);

    return memcmp(&quorum, &run->kind.quorum, sizeof(quorum)) == 0;
}

/* Return true if a queue's last item is a run that the read may join. A run is
 * of one turn, so that later reads do not hold up its replies. A command that
 * changes the connection has waited for an empty queue. */
static inline bool
read_run_is_open(const struct coord *coord, const struct queue_item *run,
                 const struct cmd_call *call)
{
    if (run->run.open == 0 || run->run.count == READ_RUN_MAX ||
        run->turn != coord->items.turn ||
        run->began_us != coord->env->wall_us ||
        run->is_silent != read_run_is_silent(call->client) ||
        run->data.used + (run->run.count + 1U) * call->client->op_largest >
            QUEUE_RUN_BYTES / 2)
        return false;
    return LIKELY(coord->env->shared->prefixes == NULL) ||
           read_run_has_quorum(coord, run, call);
}

/* Return true if the read differs from an open run's last one only by a short
 * key. It may then go in READS like that one, unless its prefix has a rule. */
static inline bool
read_run_repeats(const struct coord *coord, const struct queue_item *run,
                 const struct cmd_call *call)
{
    return run->run.last->spec == call->spec && call->arg_count == 2 &&
           call->args[1].size <= UINT8_MAX &&
           coord->env->shared->prefixes == NULL;
}

static inline bool
read_run_fits(const struct queue_item *run, size_t bytes)
{
    return run->data.used + bytes <= QUEUE_RUN_BYTES;
}

/* Return a read's arguments in wire form, or its reply once it has one. */
static inline struct bytes
read_run_bytes(const struct ticket *ticket)
{
    return bytes_of(ticket->key.item->data.data + ticket->at, ticket->size);
}

#endif
