/* The events of a fake node that has no clients and no disk. */
#include "node/node.h"
#include "node/sickness_host.h"

struct session *
worker_open(struct worker *worker, const struct open_info *info,
            const char **refusal)
{
    (void)worker;
    (void)info;
    *refusal = "ERR none";
    return NULL;
}

void
worker_expect(struct worker *worker, const struct expected_input *inputs,
              uint32_t count)
{
    (void)worker;
    (void)inputs;
    (void)count;
}

void
worker_input(struct worker *worker, struct session *session, const char *data,
             size_t size)
{
    (void)worker;
    (void)session;
    (void)data;
    (void)size;
}

char *
worker_room(struct worker *worker, struct session *session, size_t *room)
{
    (void)worker;
    (void)session;
    (void)room;
    return NULL;
}

uint32_t
worker_output(struct worker *worker, struct session *session,
              struct bytes pieces[2])
{
    (void)worker;
    (void)session;
    (void)pieces;
    return 0;
}

void
worker_sent(struct worker *worker, struct session *session, size_t sent)
{
    (void)worker;
    (void)session;
    (void)sent;
}

void
worker_close(struct worker *worker, struct session *session)
{
    (void)worker;
    (void)session;
}

bool
worker_is_tight(const struct worker *worker)
{
    (void)worker;
    return false;
}

bool
worker_mostly_forwards(const struct worker *worker)
{
    (void)worker;
    return false;
}

bool
worker_is_rechecking(const struct worker *worker)
{
    (void)worker;
    return false;
}

bool
worker_has_backlog(const struct worker *worker)
{
    (void)worker;
    return false;
}

struct session *
worker_next_backlog(struct worker *worker)
{
    (void)worker;
    return NULL;
}

void
worker_fetched(struct worker *worker, struct value_read *read, size_t got)
{
    (void)worker;
    (void)read;
    (void)got;
}

uint64_t
sickness_host_pending_save(const struct node *node)
{
    (void)node;
    return 0;
}
