#include "coord/queue/disconnect.h"

#include "base/log_line.h"
#include "config/choices.h"

enum { LOG_INTERVAL_MS = 60 * 1000 };

/* A tool asks for the node's view, and shows the error to a person. The node's
 * own clients, which have no id, have no connection to close. */
static enum disconnect_choice
choice_for(const struct coord *coord, const struct client *client)
{
    enum disconnect_choice choice = (enum disconnect_choice)settings_int(
        coord->env->shared->settings, SETTING_QUORUM_ERROR_DISCONNECT);

    if (client->id == 0) return DISCONNECT_NONE;
    return choice == DISCONNECT_ALL && client->view == VIEW_NODE
               ? DISCONNECT_BLOCKING
               : choice;
}

static bool
serves_no_key(const struct coord *coord)
{
    return coord_has_bus(coord) && atomic_load(&coord->view->serves_no_key);
}

/* Earlier commands count too, because some libraries repeat a whole pipeline.
 * One that has waited in the input has arrived before the last queue ended. */
static bool
is_alone(const struct client_queue *queue)
{
    const struct client *client = queue->client;

    return queue->serial == 1 && queue->first->next == NULL &&
           client->query_used == 0 &&
           client->net_in != client->net_in_when_idle;
}

/* The client never sees the error, so the operator must. */
static void
log_reason(struct coord *coord, const struct client *client, struct bytes error)
{
    int64_t now_ms = coord_now(coord), due_ms;

    if (!coord_has_bus(coord)) return;
    due_ms = atomic_load(&coord->view->close_log_due_ms);
    if (now_ms < due_ms ||
        !atomic_compare_exchange_strong(&coord->view->close_log_due_ms, &due_ms,
                                        now_ms + LOG_INTERVAL_MS))
        return;
    log_line(LOG_LEVEL_NOTICE,
             "Closed the connection of %s instead of replying \"%.*s\" "
             "(quorum-error-disconnect; logged at most once a minute)",
             client->address, (int)error.size - 3, error.data + 1);
}

/* Return true while a lone command waits for others. */
static bool
is_in_grace(struct coord *coord, struct client_queue *queue)
{
    if (queue->close_ms == 0) {
        queue->close_ms = coord_now(coord) + DISCONNECT_GRACE_MS;
        dlist_append(&coord->items.closing, &queue->closing);
    }
    return coord_now(coord) < queue->close_ms;
}

static enum disconnect_verdict
find_verdict(struct coord *coord, struct client_queue *queue)
{
    const struct cmd_spec *spec = queue->first->spec;
    bool closes = queue->client->dismissal != DISMISS_NONE;

    if (spec == NULL || queue->late.cause != LATE_NONE) return VERDICT_REPLY;
    if (!closes && choice_for(coord, queue->client) == DISCONNECT_ALL) {
        if (is_alone(queue) && is_in_grace(coord, queue)) return VERDICT_WAIT;
        closes = is_alone(queue) || serves_no_key(coord);
    }
    /* A blocking command may hide its attempt's error, and is judged later. */
    return closes && !(spec->flags & CMD_ATTEMPT) ? VERDICT_CLOSE
                                                  : VERDICT_REPLY;
}

enum disconnect_verdict
disconnect_judge(struct coord *coord, struct client_queue *queue,
                 struct bytes error)
{
    enum disconnect_verdict verdict = find_verdict(coord, queue);

    if (verdict == VERDICT_CLOSE) log_reason(coord, queue->client, error);
    return verdict;
}

bool
disconnect_ends_blocking(struct coord *coord, const struct client *client,
                         struct bytes error)
{
    enum disconnect_choice choice = choice_for(coord, client);
    bool closes = client->dismissal != DISMISS_NONE ||
                  choice == DISCONNECT_BLOCKING ||
                  (choice == DISCONNECT_ALL &&
                   (client->query_used == 0 || serves_no_key(coord)));

    if (closes) log_reason(coord, client, error);
    return closes;
}

struct client_queue *
disconnect_take_due(struct coord *coord)
{
    struct dlist *link = coord->items.closing.next;

    if (disconnect_deadline_ms(coord) > coord_now(coord)) return NULL;
    dlist_remove(link);
    return CONTAINER_OF(link, struct client_queue, closing);
}
