/*
 * Answers that wait for this node's disk. With `appendfsync always` a copy
 * counts when it is on disk: the one of who ran a command counts with its
 * reply, and a reader may see what others have just written. So a REPLY leaves
 * when all that was appended before it is synced. Copies go out at once: their
 * disks work side by side. Nobody is told EXECUTED then, which speaks of the
 * copy just before it: by the time it leaves that may be another one.
 */
#include "coord/inside.h"

#include "log/log.h"

struct parked {
    struct parked *next;
    struct link *link; /* NULL: it is lost */
    uint64_t until;    /* log_synced() */
    uint64_t request_id;
    enum reply_status status;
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
stops_on_error(const struct coord *coord)
{
    return settings_int(coord->env->shared->settings,
                        SETTING_STOP_WRITES_ON_BGSAVE_ERROR) != 0;
}

/* Replies made after a failed append acknowledge no write of this node. */
static bool
may_send(const struct coord *coord, const struct log *log, uint64_t position)
{
    uint64_t synced = log_synced(log);

    return position <= synced ||
           (log_failed_at(log) <= synced && stops_on_error(coord));
}

void
parked_check_logged(const struct coord *coord, struct op *op)
{
    const struct log *log = strict_log(coord);

    if (LIKELY(log == NULL) || log_failed_at(log) == LOG_NO_FAILURE ||
        !op->is_write || !stops_on_error(coord))
        return;
    op->reply.used = 0;
    buf_must_printf(&op->reply,
                    "-MISCONF Errors writing to the AOF file: %s; the command "
                    "ran, but a restart may lose its changes\r\n",
                    log_error_text(log));
}

bool
parked_is_on(const struct coord *coord)
{
    return strict_log(coord) != NULL;
}

bool
parked_take(struct coord *coord, struct link *link, uint64_t request_id,
            enum reply_status status, struct bytes text)
{
    struct log *log = strict_log(coord);
    struct parked *parked;

    if (LIKELY(log == NULL)) return false;
    if (coord->parked == NULL && may_send(coord, log, log_position(log)))
        return false;
    parked = mem_must_zero(sizeof(*parked));
    parked->link = link;
    parked->until = log_position(log);
    parked->request_id = request_id;
    parked->status = status;
    buf_must_add(&parked->text, text.data, text.size);
    coord_link_of(link)->owed += text.size;
    if (coord->parked_last != NULL) coord->parked_last->next = parked;
    if (coord->parked_last == NULL) coord->parked = parked;
    coord->parked_last = parked;
    log_ask_sync(log);
    return true;
}

static void
free_parked(struct parked *parked)
{
    if (parked->link != NULL)
        coord_link_of(parked->link)->owed -= parked->text.used;
    buf_deinit(&parked->text);
    mem_free(parked);
}

/* Those of a link that has much unsent stay for a later turn; others pass. */
void
parked_turn(struct coord *coord)
{
    const struct log *log = strict_log(coord);
    struct parked **at = &coord->parked, *last = NULL;

    while (*at != NULL && (log == NULL || may_send(coord, log, (*at)->until))) {
        struct parked *parked = *at;

        if (parked->link != NULL &&
            link_unsent(parked->link) > COPIES_UNSENT_MOST) {
            last = parked;
            at = &parked->next;
            continue;
        }
        if (parked->link != NULL) {
            request_write_reply(coord, parked->link, parked->request_id,
                                parked->status, buf_bytes(&parked->text));
        }
        *at = parked->next;
        free_parked(parked);
    }
    if (*at == NULL) coord->parked_last = last;
}

void
parked_lost(struct coord *coord, const struct link *link)
{
    struct parked *parked;

    for (parked = coord->parked; parked != NULL; parked = parked->next) {
        if (parked->link == link) parked->link = NULL; /* its `owed` goes */
    }
}

void
parked_free(struct coord *coord)
{
    while (coord->parked != NULL) {
        struct parked *parked = coord->parked;

        coord->parked = parked->next;
        parked->link = NULL;
        free_parked(parked);
    }
}
