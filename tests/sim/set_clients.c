/*
 * set_clients.c - each owner's pipelined writes and quorum reads, and their
 * execution at the primary.
 */
#include "set_world.h"

struct answer {
    struct rset_request id;
    uint64_t attempt;
    enum rset_admission admission;
    struct reply reply;
};

void
client_write(struct owner *node)
{
    struct world *world = node->world;
    struct command command = {.is_conditional = world_random(world, 3) == 0};

    command.keys[0] = (uint8_t)world_random(world, KEYS);
    command.keys[1] =
        (uint8_t)((command.keys[0] + 1 + world_random(world, KEYS - 1)) % KEYS);
    (void)resend_add(&node->resend, bytes_of(&command, sizeof(command)));
}

static void
begin_read(struct owner *node, struct reader *reader)
{
    const struct rset_options *options = &node->world->options;
    /* An owner that is away gets enough electors only by asking nearly all. */
    uint32_t owners = options->away >> node->id & 1 ? options->owners
                                                    : world_voters(node->world);

    reader->state = READ_ASKING;
    reader->read = rset_begin_read(node->set, owners - options->quorum + 1);
}

void
client_read(struct owner *node)
{
    struct reader *reader = &node->readers[world_random(node->world, READERS)];

    if (reader->state != READ_IDLE) return;
    reader->at_least = node->world->committed;
    begin_read(node, reader);
}

void
client_retire(struct owner *primary, struct owner *coordinator)
{
    struct rset_request last;

    for (size_t i = 0; rset_session(primary->set, i, &last); i++) {
        if (last.session != coordinator->id || !rset_may_append(primary->set))
            continue;
        last.answered = last.sequence;
        rset_release(primary->set, &last);
        coordinator->is_retired |= last.run == coordinator->run;
    }
}

static void
send_answer(struct owner *node, const struct answer *answer)
{
    world_send(node, answer->id.session, TRAFFIC_ANSWER,
               bytes_of(answer, sizeof(*answer)));
}

static void
execute(struct owner *node, const struct request *request,
        struct waiter *waiter)
{
    const struct command *command = &request->command;
    bool writes = !command->is_conditional ||
                  node->keys.version[command->keys[0]] % 2 == 0;
    struct buf changes = {0};

    for (uint32_t key = 0; key < KEYS; key++) {
        bool is_named = key == command->keys[0] || key == command->keys[1];
        bool is_journal = key == 0 && node->world->has_journal;

        if (is_journal || (is_named && writes))
            owner_change_key(node, key, &request->id, &changes);
        if (is_journal || is_named)
            waiter->reply.keys.version[key] = node->keys.version[key];
    }
    waiter->reply.sequence = request->id.sequence;
    waiter->ticket =
        rset_append(node->set, &request->id,
                    bytes_of(&waiter->reply, sizeof(waiter->reply)),
                    buf_bytes(&changes), bytes_of(NULL, 0));
    buf_deinit(&changes);
}

static void
end_write(struct owner *node, uint32_t session, bool is_lost)
{
    const struct request *request = &node->executing[session];

    if (!(node->executing_sessions >> session & 1)) return;
    node->executing_sessions &= ~(1U << session);
    if (!is_lost) {
        struct waiter *waiter = &node->waiters[node->waiter_count++];

        *waiter = (struct waiter){.request = request->id};
        execute(node, request, waiter);
    }
    if (rset_end_write(node->set) && !is_lost) rset_elect(node->set);
}

void
client_end_writes(struct owner *node, bool are_lost)
{
    for (uint32_t session = 0; session < NODES_MAX; session++)
        end_write(node, session, are_lost);
}

/* A session's writes execute one at a time. */
static void
receive_request(struct owner *node, const struct request *request)
{
    struct waiter waiter = {.request = request->id};
    struct answer answer = {.id = request->id, .attempt = request->attempt};
    struct bytes reply = {0};

    end_write(node, request->id.session, false);
    answer.admission =
        node->waiter_count +
                    (uint32_t)__builtin_popcount(node->executing_sessions) ==
                WAITERS_MAX
            ? RSET_REFUSED
            : rset_admit(node->set, &request->id, &reply, &waiter.ticket);
    if (answer.admission == RSET_EARLY) answer.admission = RSET_REFUSED;
    if (answer.admission == RSET_EXECUTE && node->world->has_threads &&
        rset_is_steady(node->set)) {
        rset_begin_write(node->set);
        node->executing[request->id.session] = *request;
        node->executing_sessions |= 1U << request->id.session;
        return;
    }
    if (answer.admission == RSET_EXECUTE) {
        execute(node, request, &waiter);
    } else if (answer.admission == RSET_DUPLICATE) {
        ASSERT(reply.size == sizeof(waiter.reply));
        memcpy(&waiter.reply, reply.data, reply.size);
        node->world->totals.duplicates++;
    } else {
        send_answer(node, &answer);
        return;
    }
    node->waiters[node->waiter_count++] = waiter;
}

static void
receive_answer(struct owner *node, const struct answer *answer)
{
    struct world *world = node->world;

    if (answer->id.run != node->run) return;
    if (answer->admission == RSET_REFUSED) {
        resend_refused(&node->resend, answer->attempt);
        return;
    }
    if (!resend_finish(&node->resend, answer->id.sequence)) return;
    if (answer->admission != RSET_UNCERTAIN) {
        world->totals.writes++;
        if (answer->reply.sequence != answer->id.sequence)
            world_fail(world, "a write got the reply of another");
        return;
    }
    world->totals.uncertain++;
    if (!node->is_retired && world->totals.mixed == 0)
        world_fail(world, "a write ended as UNCERTAIN");
}

void
client_receive(struct owner *node, enum traffic traffic, struct bytes message)
{
    union {
        struct request request;
        struct answer answer;
    } as;

    ASSERT(message.size <= sizeof(as));
    memcpy(&as, message.data, message.size);
    if (traffic == TRAFFIC_REQUEST) {
        receive_request(node, &as.request);
    } else {
        receive_answer(node, &as.answer);
    }
}

static bool
release_replies(struct owner *node)
{
    uint32_t before = node->waiter_count;

    node->waiter_count = 0;
    for (uint32_t i = 0; i < before; i++) {
        const struct waiter *waiter = &node->waiters[i];
        enum rset_outcome outcome = rset_outcome(node->set, waiter->ticket, 0);

        if (outcome == RSET_PENDING)
            node->waiters[node->waiter_count++] = *waiter;
        if (outcome != RSET_COMMITTED) continue;
        check_committed(node->world, &waiter->reply.keys);
        send_answer(node, &(struct answer){.id = waiter->request,
                                           .admission = RSET_EXECUTE,
                                           .reply = waiter->reply});
    }
    return node->waiter_count < before;
}

static bool
send_requests(struct owner *node)
{
    struct rset_info info = rset_info(node->set);
    uint64_t tenure = info.primary == RSET_NO_OWNER ? 0 : info.tenure;
    struct request request = {0};
    struct bytes command;
    bool has_sent = false;

    if (node->route != info.primary || node->resend.tenure != tenure) {
        node->route = info.primary;
        resend_route(&node->resend, tenure);
    }
    while (resend_next(&node->resend, &request.id, &command)) {
        request.attempt = node->resend.attempt;
        memcpy(&request.command, command.data, sizeof(request.command));
        world_send(node, node->route, TRAFFIC_REQUEST,
                   bytes_of(&request, sizeof(request)));
        has_sent = true;
    }
    return has_sent;
}

static void
finish_read(struct world *world, struct reader *reader)
{
    reader->state = READ_IDLE;
    world->totals.reads++;
    check_committed(world, &reader->result);
    for (uint32_t key = 0; key < KEYS && !world->has_lost_too_much; key++) {
        if (!check_includes(world, reader->result.version[key],
                            reader->at_least.version[key]))
            world_fail(world, "a read missed a committed write");
    }
}

static bool
step_reader(struct owner *node, struct reader *reader)
{
    enum rset_outcome outcome;

    if (reader->state == READ_IDLE) return false;
    if (reader->state == READ_ASKING) {
        if (!rset_poll_read(node->set, &reader->read, &reader->ticket))
            return false;
        reader->result = node->keys;
        reader->state = READ_LOOKED_UP;
        return true;
    }
    outcome = rset_outcome(node->set, reader->ticket, 0);
    if (outcome == RSET_COMMITTED) finish_read(node->world, reader);
    if (outcome == RSET_SUPERSEDED) begin_read(node, reader);
    return outcome != RSET_PENDING;
}

bool
client_step(struct owner *node)
{
    bool has_acted = release_replies(node);

    if (node->executing_sessions != 0) {
        end_write(node, world_random(node->world, NODES_MAX), false);
        has_acted = true;
    }
    has_acted |= send_requests(node);
    for (uint32_t i = 0; i < READERS; i++)
        has_acted |= step_reader(node, &node->readers[i]);
    return has_acted;
}

bool
client_is_waiting(const struct owner *node)
{
    for (uint32_t i = 0; i < READERS; i++) {
        if (node->readers[i].state != READ_IDLE) return true;
    }
    return node->resend.commands.count > 0;
}
