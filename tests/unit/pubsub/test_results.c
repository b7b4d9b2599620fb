#include "redis/pubsub/hub_state.h"
#include "support/case.h"

#define TASK BYTES_LIT("task")

static void
publish(struct hub *hub, uint8_t tag, struct bytes payload)
{
    hub_send_one(hub, &(struct item){.type = ITEM_MESSAGE,
                                     .tag = tag,
                                     .name = TASK,
                                     .data = payload});
}

static void
count(void *visits, struct bytes channel, struct bytes payload)
{
    (void)payload;
    cr_expect(bytes_equal(channel, TASK));
    ++*(int *)visits;
}

static int
kept_for(struct hub *hub, const struct hub_client *client, struct bytes channel)
{
    int visits = 0;

    hub_visit_results(hub, client, channel, count, &visits);
    return visits;
}

static int
kept(struct hub *hub, uint32_t worker, struct bytes channel)
{
    return kept_for(hub, &(struct hub_client){.id = 1, .worker = worker},
                    channel);
}

static void
recheck(struct hub *hub, uint32_t worker)
{
    hub_end_recheck(hub, worker, hub_begin_recheck(hub, worker));
}

CASE(results, each_worker_keeps_one_until_it_has_read_its_sockets)
{
    struct hub_signals signals = {0};
    struct hub *hub = hub_new(2, (uint8_t[32]){0}, &signals);
    uint64_t serial;

    publish(hub, TOPIC_CHANNEL, BYTES_LIT("plain"));
    cr_expect(kept(hub, 0, TASK) == 0 && signals.must_recheck == 0);
    publish(hub, MESSAGE_RESULT, BYTES_LIT("first"));
    cr_expect(kept(hub, 0, TASK) == 1 && signals.must_recheck == 3);
    cr_expect(kept(hub, 0, BYTES_LIT("other")) == 0);
    serial = hub_begin_recheck(hub, 0);
    publish(hub, MESSAGE_RESULT, BYTES_LIT("during the recheck"));
    hub_end_recheck(hub, 0, serial);
    cr_expect(kept(hub, 0, TASK) == 1 && signals.must_recheck == 3);
    recheck(hub, 0);
    cr_expect(kept(hub, 0, TASK) == 0 && kept(hub, 1, TASK) == 2);
    recheck(hub, 1);
    cr_expect(hub->result_bytes == 0 && signals.must_recheck == 0);
    hub_free(hub);
}

CASE(results, nobody_gets_one_twice)
{
    struct hub_signals signals = {0};
    struct hub *hub = hub_new(2, (uint8_t[32]){0}, &signals);
    const struct hub_client leaver = {.id = 2};
    struct buf queue = {0};

    cr_assert(hub_subscribe(hub, 0, TOPIC_CHANNEL, TASK));
    publish(hub, MESSAGE_RESULT, BYTES_LIT("done"));
    cr_expect(kept(hub, 0, TASK) == 0, "the queue still has it");
    (void)hub_take(hub, 0, &queue);
    cr_expect(queue.used > 0 && kept(hub, 0, TASK) == 1);
    hub_leave_results(hub, &leaver, TASK);
    hub_unsubscribe(hub, 0, TOPIC_CHANNEL, TASK);
    cr_expect(kept_for(hub, &leaver, TASK) == 0);
    cr_expect(kept(hub, 0, TASK) == 1, "its worker's other clients still may");
    buf_deinit(&queue);
    hub_free(hub);
}

CASE(results, a_stuck_worker_keeps_only_the_latest)
{
    static char payload[HUB_SOFT_BYTES];
    struct hub_signals signals = {0};
    struct hub *hub = hub_new(1, (uint8_t[32]){0}, &signals);

    for (int i = 0; i < 10; i++)
        publish(hub, MESSAGE_RESULT, bytes_of(payload, sizeof(payload) / 4));
    publish(hub, MESSAGE_RESULT, bytes_of(payload, sizeof(payload)));
    cr_expect(kept(hub, 0, TASK) == 3 && hub->result_bytes <= HUB_SOFT_BYTES);
    hub_free(hub);
}
