/*
 * Clients are notified only at the end of a turn. A notification during the
 * client's own batch would overtake the replies that it has already written.
 */
#include "coord/client_queue.h"

#include "config/choices.h"
#include "coord/client_slots.h"
#include "coord/op.h"
#include "coord/op_outbox.h"
#include "coord/pipeline.h"
#include "resp/quorum_error.h"

enum { SMALL_REPLY = 1024 }; /* bytes; takes less memory once collected */

static void
note_due(struct coord *coord, struct client *client)
{
    if (client->is_due) return;
    client->is_due = true;
    if (coord->due_count == coord->due_room) {
        coord->due_room = coord->due_room > 0 ? 2 * coord->due_room : 64;
        coord->due = mem_must_array(coord->due, coord->due_room,
                                    sizeof(struct client *));
    }
    coord->due[coord->due_count++] = client;
}

static bool
has_failed(const struct op *op)
{
    return reply_is_quorum_error(buf_bytes(&op->reply)) ||
           reply_is_error_of(buf_bytes(&op->reply), "BUSY ");
}

void
client_queue_note_done(struct coord *coord, struct op *op)
{
    struct client *client = op->asker.client;

    op_weigh(op);
    if (op->command_count > 0 &&
        op->reply.used > client->op_largest * op->command_count)
        client->op_largest = op->reply.used / op->command_count;
    note_due(coord, client);
}

void
client_queue_extend_next(struct coord *coord, struct op *op)
{
    if (op->next != NULL && UNLIKELY(op->next->step == STEP_RETRY) &&
        !has_failed(op))
        op_extend(coord, op->next);
}

void
client_queue_turn(struct coord *coord)
{
    uint32_t i;

    for (i = 0; i < coord->due_count; i++) {
        struct client *client = coord->due[i];

        if (client == NULL) continue; /* disconnected */
        client->is_due = false;
        coord->effects.finished(coord->effects.self, client);
    }
    coord->due_count = 0;
}

static void
leave_queue(struct coord *coord, struct client *client)
{
    struct op *op = client->ops;

    if (UNLIKELY(op->outbox.used > 0) && op->step == STEP_DONE)
        op_outbox_publish(coord, op);
    client->ops = op->next;
    if (op->next != NULL) op->next->previous = NULL;
    client->op_count -= op->command_count;
    client->op_bytes -= op->weight;
    op->weight = 0;
    client_slots_leave(client, op);
    if (client->ops == NULL) {
        admission_remove_client(&coord->admission);
        client->last_op = NULL;
        client->flags &=
            ~(uint32_t)(CLIENT_BARRIER | CLIENT_ANY_KEYS | CLIENT_EVAL);
        client->op_largest -= client->op_largest / 8;
    }
}

void
client_queue_behind(void *self, struct client *client, struct bytes text)
{
    (void)self;
    buf_must_add(&client->last_op->behind, text.data, text.size);
    op_weigh(client->last_op);
}

/* node/blocked/blocked.c decides for the attempts of a blocking command. */
static bool
disconnects(const struct coord *coord, const struct op *op)
{
    return UNLIKELY(reply_is_quorum_error(buf_bytes(&op->reply))) &&
           !op->is_silent && !(op->spec->flags & CMD_ATTEMPT) &&
           settings_int(coord->env->shared->settings,
                        SETTING_QUORUM_ERROR_DISCONNECT) == DISCONNECT_ALL;
}

bool
client_queue_collect(void *self, struct client *client, struct buf *out,
                     size_t most)
{
    struct coord *coord = self;

    while (client->ops != NULL && client->ops->step == STEP_DONE &&
           (out->used < most || client->ops->reply.used < SMALL_REPLY)) {
        struct op *op = client->ops;

        if (op->next != NULL) op_prefetch(op->next);
        if (disconnects(coord, op)) {
            client->flags |= CLIENT_CLOSE;
            client_queue_forget(coord, client);
            break;
        }
        if (op->is_pipeline) {
            pipeline_collect(op, out);
        } else if (!op->is_silent) {
            buf_must_add(out, op->reply.data, op->reply.used);
        }
        if (op->behind.used > 0)
            buf_must_add(out, op->behind.data, op->behind.used);
        leave_queue(coord, client);
        op->asker.client = NULL;

        op_release(coord, op);
    }
    return client->ops == NULL;
}

/* A blocked client that has gone must not take an element. Its attempt times
 * out in this turn, unless it has run or another node has it. */
static void
abandon(struct coord *coord, struct op *op)
{
    if ((op->spec->flags & CMD_ATTEMPT) && op_waits(op, op->step) &&
        !op_has(op, OP_HAS_RUN))
        coord->deadline_ms = op->asker.deadline_ms = coord_now(coord);
}

void
client_queue_forget(void *self, struct client *client)
{
    struct coord *coord = self;
    struct op *last = NULL;
    uint32_t i;

    for (i = 0; client->is_due && i < coord->due_count; i++) {
        if (coord->due[i] == client) coord->due[i] = NULL;
    }
    client->is_due = false;
    while (client->ops != NULL) {
        struct op *op = client->ops;

        abandon(coord, op);
        leave_queue(coord, client);
        op->asker.client = NULL;
        op->next = NULL;
        if (op->is_write && op->step != STEP_DONE) { /* they keep their order */
            op->previous = last;
            if (last != NULL) last->next = op;
            last = op;
        }
        op_release(coord, op);
    }
}
