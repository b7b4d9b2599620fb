/*
 * A run's buffer only grows. It has the arguments of each read and the local
 * replies behind it, and then the other replies in the order of their arrival.
 */
#include "coord/queue/read_run.h"

#include "coord/queue/batch.h"
#include "coord/queue/queue_precedence.h"
#include "redis/command/seen_siblings.h"

static NOINLINE struct queue_item *
begin_run(struct coord *coord, const struct cmd_call *call, uint32_t slot)
{
    struct queue_item *run = queue_item_new_run(coord);

    run->spec = call->spec;
    run->key_count = 0;
    run->kind = batch_kind_of(coord, call);
    run->kind.set = sets_id(coord->ordered.sets, slot);
    run->began_us = coord->env->wall_us;
    run->is_silent = read_run_is_silent(call->client);
    run->state = QUEUE_SENT;
    run->turn = coord->items.turn;
    queue_item_append(coord, run, call->client);
    return run;
}

static inline void
put_ticket(struct queue_item *run, struct ticket *ticket)
{
    *(run->run.count++ > 0 ? &run->run.last->next : &run->run.first) = ticket;
    run->run.last = ticket;
    ticket->next = NULL;
}

struct ticket *
read_run_add(struct coord *coord, struct queue_item *run,
             const struct cmd_call *call, const struct store_key *key)
{
    struct ticket *ticket = queue_item_new_ticket(coord);

    ASSERT_SLOW(call->spec->precedence == PRECEDENCE_OTHER);
    if (run != NULL) {
        ASSERT_SLOW(run->kind.db == call->client->db &&
                    run->kind.proto == call->client->proto);
        queue_item_count_command(coord, run->queue);
    } else {
        run = begin_run(coord, call, key->slot);
    }
    queue_precedence_count(coord, run);
    put_ticket(run, ticket);
    run->run.open++;
    queue_item_link_key(coord, run, &ticket->key, key);
    ticket->spec = call->spec;
    ticket->arg_count = (uint8_t)call->arg_count;
    ticket->at = (uint32_t)run->data.used;
    for (uint32_t i = 0; i < call->arg_count; i++)
        wire_put_bytes(&run->data, call->args[i]);
    ticket->text_at = (uint32_t)run->data.used;
    ticket->text_size = 0;
    ticket->size = ticket->text_at - ticket->at;
    call->client->op_bytes += ticket->size;
    return ticket;
}

/* Half of the buffer stays for the replies to come. */
bool
read_run_add_text(struct queue_item *run, struct bytes text)
{
    struct ticket *last = run->run.last;

    if (last->text_at + last->text_size != run->data.used ||
        run->data.used + text.size > QUEUE_RUN_BYTES / 2)
        return false;
    last->text_size += (uint32_t)text.size;
    buf_must_add(&run->data, text.data, text.size);
    return true;
}

size_t
read_run_collect(const struct queue_item *run, struct client *client,
                 struct buf *out)
{
    const char *data = run->data.data;
    size_t bytes = 0;
    char *to;

    buf_must_reserve(out, run->data.used);
    to = out->data + out->used;
    for (const struct ticket *ticket = run->run.first; ticket != NULL;
         ticket = ticket->next) {
        bytes += ticket->size;
        if (UNLIKELY(client->seen_siblings != NULL))
            seen_siblings_note_reply(client, ticket->spec,
                                     read_run_bytes(ticket));
        if (LIKELY(!run->is_silent)) {
            memcpy(to, data + ticket->at, ticket->size);
            to += ticket->size;
        }
        if (ticket->text_size == 0) continue;
        memcpy(to, data + ticket->text_at, ticket->text_size);
        to += ticket->text_size;
    }
    out->used = (size_t)(to - out->data);
    return bytes;
}

/* ---- Splitting ---- */

/* Give an empty item the tickets up to `end`, and their bytes from `old`. */
static void
fill_run(struct queue_item *run, struct ticket *ticket,
         const struct ticket *end, const char *old)
{
    run->spec = ticket->spec;
    for (struct ticket *next; ticket != end; ticket = next) {
        uint32_t at = (uint32_t)run->data.used;

        next = ticket->next;
        put_ticket(run, ticket);
        if (ticket->asked != NULL) run->run.open++;
        buf_must_add(&run->data, old + ticket->at, ticket->size);
        buf_must_add(&run->data, old + ticket->text_at, ticket->text_size);
        ticket->key.item = run;
        ticket->at = at;
        ticket->text_at = at + ticket->size;
    }
    run->state = run->run.open > 0 ? QUEUE_SENT : QUEUE_ANSWERED;
}

static void
fill_read(struct coord *coord, struct queue_item *item,
          const struct ticket *ticket, const char *old)
{
    item->spec = ticket->spec;
    item->arg_count = ticket->arg_count;
    item->class = WRITE_OVERWRITE;
    item->state = QUEUE_SENT;
    /* The check holds anyway for a read that has passed none. */
    item->has_passed = !item->queue->is_chain;
    buf_must_add(&item->data, old + ticket->at, ticket->size);
    queue_item_take_key(coord, item, &ticket->key);
}

/* The run's item becomes the first piece, since the queue links only forwards.
 */
struct queue_item *
read_run_split(struct coord *coord, struct ticket *ticket)
{
    struct queue_item *run = ticket->key.item, *item = run, *last;
    const struct queue_item *end = run->next;
    struct client_queue *queue = run->queue;
    struct ticket *first = run->run.first;
    struct buf old = run->data;

    ASSERT(queue_item_is_run(run) && ticket->asked != NULL);
    run->data = (struct buf){0};
    run->run = (struct queue_run){0};
    if (first != ticket) {
        fill_run(run, first, ticket, old.data);
        item =
            queue_item_insert_after(coord, run, run->serial + run->run.count);
    }
    fill_read(coord, item, ticket, old.data);
    last = item;
    if (ticket->text_size > 0) {
        last = queue_item_insert_after(coord, last, item->serial);
        last->spec = NULL;
        last->is_silent = false;
        last->state = QUEUE_ANSWERED;
        buf_must_add(&last->data, old.data + ticket->text_at,
                     ticket->text_size);
    }
    if (ticket->next != NULL) {
        last = queue_item_insert_after(coord, last, item->serial + 1);
        last->is_silent = item->is_silent;
        fill_run(last, ticket->next, NULL, old.data);
    }
    if (queue->open == run && run->state == QUEUE_ANSWERED) queue->open = item;
    if (queue->client != NULL) {
        queue->client->op_bytes -= old.used;
        for (; run != end; run = run->next)
            queue->client->op_bytes += run->data.used;
    }
    buf_deinit(&old);
    queue_item_free_ticket(coord, ticket);
    return item;
}
