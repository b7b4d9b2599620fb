/* Which events a runner gives to a worker's turn. The turn itself is a fake. */
#define turn_serve fake_serve
#define turn_wait_ms fake_wait_ms
#include "system/os/threads/runner.c" /* NOLINT(bugprone-suspicious-include) */

#include "support/case.h"

static struct runner shared_runner;
static struct loop worker_loop;
static struct source client_source, link_source;
static int served_count;
static const void *served_first;

void
fake_serve(struct loop *loop, struct epoll_event *events, int count)
{
    (void)loop;
    served_count = count;
    served_first = count > 0 ? events[0].data.ptr : NULL;
}

int
fake_wait_ms(const struct loop *loop)
{
    (void)loop;
    return 0;
}

/* The worker has a readable client, which this round's wait has not named. */
static void
set_up(void)
{
    struct epoll_event event = {EPOLLIN, {.ptr = &client_source}};
    int fd = worker_loop.own.epoll_fd = epoll_create1(EPOLL_CLOEXEC);

    cr_assert(runner_init(&shared_runner, NULL));
    worker_loop.inbox.waits_in = &shared_runner.set;
    client_source.fd = eventfd(1, EFD_CLOEXEC);
    cr_assert(epoll_ctl(fd, EPOLL_CTL_ADD, client_source.fd, &event) == 0);
}

CASE(runner, clients_that_gave_way_to_links_get_the_next_turn)
{
    set_up();
    run_shared(&shared_runner, &worker_loop);
    cr_expect(eq(int, served_count, 0));
    worker_loop.is_gathering = true;
    run_shared(&shared_runner, &worker_loop);
    cr_expect(served_first == &client_source);
}

CASE(runner, a_links_event_is_dropped_if_another_thread_has_run_its_worker)
{
    set_up();
    shared_runner.events[0].data.u64 = loop_tag(&worker_loop, &link_source);
    shared_runner.event_count = 1;
    run_shared(&shared_runner, &worker_loop);
    cr_expect(served_first == &link_source);
    peer_move_all(&worker_loop, &worker_loop.own);
    run_shared(&shared_runner, &worker_loop);
    cr_expect(eq(int, served_count, 1));
    cr_expect(served_first == &client_source);
}
