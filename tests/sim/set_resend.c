#include "set_resend.h"

/* A command's tag is one of these, or the tenure to which it was first sent. */
#define UNSENT UINT64_C(0)
#define FINISHED UINT64_MAX

void
resend_deinit(struct resend *resend)
{
    byte_queue_clear(&resend->commands);
}

uint64_t
resend_add(struct resend *resend, struct bytes command)
{
    if (resend->commands.bytes > resend->bytes_max) return 0;
    byte_queue_push(&resend->commands, UNSENT, command, bytes_of(NULL, 0));
    return resend->answered + resend->commands.count;
}

void
resend_route(struct resend *resend, uint64_t tenure)
{
    resend->tenure = tenure;
    resend->attempt++;
    resend->sent = resend->answered;
}

bool
resend_next(struct resend *resend, struct rset_request *request,
            struct bytes *command)
{
    uint64_t count = resend->commands.count;

    if (resend->window > 0) count = min_u64(count, resend->window);
    while (resend->tenure != 0 && resend->sent < resend->answered + count) {
        struct byte_queue_item *item =
            byte_queue_at(&resend->commands, resend->sent++ - resend->answered);

        if (item->tag == FINISHED) continue;
        if (item->tag == UNSENT) item->tag = resend->tenure;
        *request = (struct rset_request){.session = resend->session,
                                         .run = resend->run,
                                         .sequence = resend->sent,
                                         .after = resend->sent - 1,
                                         .answered = resend->answered,
                                         .since = item->tag};
        *command = bytes_of(item->data, item->size);
        return true;
    }
    return false;
}

void
resend_refused(struct resend *resend, uint64_t attempt)
{
    if (attempt != resend->attempt) return;
    resend_route(resend, 0);
    resend->window = 1;
}

bool
resend_finish(struct resend *resend, uint64_t sequence)
{
    struct byte_queue *commands = &resend->commands;
    struct byte_queue_item *item;

    if (sequence <= resend->answered ||
        sequence - resend->answered > commands->count)
        return false;
    item = byte_queue_at(commands, sequence - resend->answered - 1);
    if (item->tag == FINISHED) return false;
    item->tag = FINISHED;
    while (commands->count > 0 && byte_queue_at(commands, 0)->tag == FINISHED) {
        byte_queue_pop(commands);
        resend->answered++;
        if (resend->window > 0) resend->window++;
    }
    resend->sent = max_u64(resend->sent, resend->answered);
    return true;
}
