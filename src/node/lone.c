#include "node/lone.h"

#include "coord/coord.h"
#include "node/inside.h"
#include "node/search_effects.h"

void
lone_session_due(struct worker *worker, struct session *session)
{
    /* A blocked session collects its attempt's reply in its own turn. */
    if (session->blocked == NULL) session_resume(session, worker->env);
    worker_wake(worker, session);
}

static void
finished(void *self, struct client *client)
{
    lone_session_due(self, (struct session *)(void *)client);
}

void
lone_begin(struct node *node)
{
    uint32_t i;

    for (i = 0; i < node->worker_count; i++) {
        struct worker *worker = &node->workers[i];

        worker->coord = coord_new(&(struct coord_config){
            .env = worker->env,
            .effects = {.finished = finished,
                        .send_items = messages_send,
                        .self = worker},
            .search_effects = &search_effects,
        });
    }
}

void
lone_turn_end(struct worker *worker)
{
    coord_turn(worker->coord);
    ring_rouse_waiters(worker);
}
