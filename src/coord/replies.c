/*
 * With `appendfsync always`, a reply may show writes that are not on disk here
 * yet. So a REPLY is held ("parked") until everything appended before it is
 * synced.
 */
#include "coord/replies.h"

#include "coord/coord_link.h"
#include "coord/state.h"
#include "storage/log/log.h"

struct parked {
    struct parked *next;
    struct link *link; /* NULL: it was lost */
    uint64_t until;    /* log_synced() must reach this */
    uint64_t request_id;
    enum reply_status status;
    uint32_t spent;
    struct buf text;
};

static struct log *
strict_log(const struct coord *coord)
{
    struct log *log =
        atomic_load_explicit(&coord->env->shared->log, memory_order_acquire);

    return log != NULL && log_is_strict(log) ? log : NULL;
}

static bool
stops_on_error(const struct cmd_env *env)
{
    return settings_int(env->shared->settings,
                        SETTING_STOP_WRITES_ON_BGSAVE_ERROR) != 0;
}

/* Replies made after a failed append acknowledge no write of this node. A full
 * log that has missed a frame syncs nothing until space is freed. A member need
 * not wait for that: its replica sets count only the copies that are synced.
 * Nor does a node that was told to go on without its disk. */
bool
replies_may_send(const struct cmd_env *env, struct log *log, uint64_t position)
{
    uint64_t synced = log_synced(log);

    return position <= synced ||
           (log_failed_at(log) <= synced && stops_on_error(env)) ||
           (!log_may_write(log) && env->router != NULL &&
            log_has_missed(log)) ||
           (log_error(log) != 0 && !stops_on_error(env) &&
            (log_has_missed(log) || log_has_lost(log)));
}

void
replies_check_logged(const struct coord *coord, struct op *op)
{
    const struct log *log = strict_log(coord);

    if (LIKELY(log == NULL) || log_failed_at(log) == LOG_NO_FAILURE ||
        !op->is_write || op->set.has_committed || !stops_on_error(coord->env))
        return;
    op->reply.used = 0;
    buf_must_printf(&op->reply,
                    "-MISCONF Errors writing to the AOF file: %s; the command "
                    "ran, but a restart may lose its changes\r\n",
                    log_error_text(log));
}

void
replies_add_position(struct buf *text, struct position position)
{
    wire_put_u64(text, position.tenure);
    wire_put_u64(text, position.index);
}

bool
replies_take_position(struct bytes *text, struct position *position)
{
    enum { POSITION_BYTES = 16 };

    if (text->size < POSITION_BYTES) return false;
    text->size -= POSITION_BYTES;
    position->tenure = bytes_little(text->data + text->size, 8);
    position->index = bytes_little(text->data + text->size + 8, 8);
    return true;
}

/* Return false if the reply need not wait. */
static bool
park(struct coord *coord, struct link *link, uint64_t request_id,
     enum reply_status status, struct bytes text, uint32_t spent)
{
    struct log *log = strict_log(coord);
    struct parked *parked;

    if (LIKELY(log == NULL)) return false;
    if (coord->parked == NULL &&
        replies_may_send(coord->env, log, log_position(log)))
        return false;
    parked = mem_must_zero(sizeof(*parked));
    parked->link = link;
    parked->until = log_position(log);
    parked->request_id = request_id;
    parked->status = status;
    parked->spent = spent;
    buf_must_add(&parked->text, text.data, text.size);
    coord_link_of(link)->owed += text.size;
    if (coord->parked_last != NULL) coord->parked_last->next = parked;
    if (coord->parked_last == NULL) coord->parked = parked;
    coord->parked_last = parked;
    log_ask_sync(log);
    return true;
}

/* If `owner` is not NULL, it holds `text`, and the link takes its memory. */
static void
write_reply(struct coord *coord, struct link *link, uint64_t request_id,
            enum reply_status status, struct bytes text, uint32_t spent,
            struct buf *owner)
{
    struct frame frame = {
        .type = FRAME_REPLY, .request_id = request_id, .duration = spent};
    size_t place;

    if (link->state != LINK_OPEN) return;
    place = link_begin(link, &frame, coord_wall(coord));
    wire_put_u8(&link->out, (uint8_t)status);
    if (UNLIKELY(owner != NULL)) {
        struct slice tail = slice_adopt(owner);

        link_end_with(link, place, tail, false, coord_now(coord));
        slice_release(tail.block);
    } else {
        wire_put_raw(&link->out, text);
        link_end(link, place, false, coord_now(coord));
    }
    if (status == REPLY_WAITING)
        link_end_batch(link); /* a large one may follow */
    coord->effects.wake(coord->effects.self, link);
}

/* Return the extra time for a large reply. It covers rebuilding a collection.
 */
static uint32_t
extra_ms(size_t bytes)
{
    enum { LARGE_BYTES = 1 << 20, BYTES_PER_MS = 2048 };

    if (LIKELY(bytes < LARGE_BYTES)) return 0;
    return (uint32_t)min_u64(bytes / BYTES_PER_MS, REPLY_MORE_MAX_MS);
}

static ALWAYS_INLINE void
send_reply(struct coord *coord, struct link *link, uint64_t request_id,
           enum reply_status status, struct bytes text, uint32_t spent,
           struct buf *owner)
{
    uint32_t more_ms = extra_ms(text.size);

    if (more_ms > 0)
        write_reply(coord, link, request_id, REPLY_WAITING, BYTES_LIT(""),
                    more_ms, NULL);
    if (status == REPLY_WAITING ||
        !park(coord, link, request_id, status, text, spent))
        write_reply(coord, link, request_id, status, text, spent, owner);
}

void
replies_send(struct coord *coord, struct link *link, uint64_t request_id,
             enum reply_status status, struct bytes text, uint32_t spent)
{
    send_reply(coord, link, request_id, status, text, spent, NULL);
}

void
replies_send_buf(struct coord *coord, struct link *link, uint64_t request_id,
                 enum reply_status status, struct buf *text, uint32_t spent)
{
    send_reply(coord, link, request_id, status, buf_bytes(text), spent,
               text->used >= SLICE_MIN_BYTES ? text : NULL);
}

static void
free_parked(struct parked *parked)
{
    if (parked->link != NULL)
        coord_link_of(parked->link)->owed -= parked->text.used;
    buf_deinit(&parked->text);
    mem_free(parked);
}

/* A backlogged link's replies stay for a later turn; others overtake them. */
void
replies_turn(struct coord *coord)
{
    struct log *log = strict_log(coord);
    struct parked **at = &coord->parked, *last = NULL;

    while (*at != NULL &&
           (log == NULL || replies_may_send(coord->env, log, (*at)->until))) {
        struct parked *parked = *at;

        if (parked->link != NULL && link_unsent(parked->link) > BACKLOG_BYTES) {
            last = parked;
            at = &parked->next;
            continue;
        }
        if (parked->link != NULL) {
            write_reply(coord, parked->link, parked->request_id, parked->status,
                        buf_bytes(&parked->text), parked->spent, NULL);
        }
        *at = parked->next;
        free_parked(parked);
    }
    if (*at == NULL) coord->parked_last = last;
}

void
replies_link_lost(struct coord *coord, const struct link *link)
{
    struct parked *parked;

    for (parked = coord->parked; parked != NULL; parked = parked->next) {
        if (parked->link == link) parked->link = NULL; /* `owed` goes with it */
    }
}

void
replies_free(struct coord *coord)
{
    while (coord->parked != NULL) {
        struct parked *parked = coord->parked;

        coord->parked = parked->next;
        parked->link = NULL;
        free_parked(parked);
    }
}
