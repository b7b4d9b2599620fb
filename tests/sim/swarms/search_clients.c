/*
 * A request is a search, a write, or a pipeline of both in either order. The
 * first client of each node only searches, so it goes on when writes would
 * wait, as on a primary that is cut off.
 */
#include "sim/swarms/search_clients.h"

#include "sim/inside.h"

#include <stdio.h>

enum {
    THINK_MS = 120,
    BUSY_KEYS = 40,
    HANG_MS = 60 * 1000,
    QUIET_SEARCHES = 4, /* at each node */
    QUIET_CONN = 0,
};

static struct rng *
rng_of(const struct search_clients *all)
{
    return sim_rng(all->world->sim);
}

static uint32_t
roll(const struct search_clients *all, uint32_t below)
{
    return (uint32_t)rng_below(rng_of(all), below);
}

static int64_t
wall_ms(const struct search_clients *all)
{
    return sim_true_ms(all->world->sim);
}

static bool
contains(struct bytes bytes, const char *text)
{
    return memmem(bytes.data, bytes.size, text, strlen(text)) != NULL;
}

static uint32_t
count_lines(struct bytes text)
{
    uint32_t count = 0;

    for (size_t i = 0; i < text.size; i++)
        count += text.data[i] == '\n';
    return count;
}

/* ---- Judging replies ---- */

static bool
is_unknown_index(struct bytes reply)
{
    return contains(reply, ": no such index") ||
           contains(reply, "-Unknown index name");
}

/* A node that was unreachable may not have heard of a drop. */
static bool
judge_search(const struct search_clients *all, const struct search_call *call,
             bool is_excused, struct bytes reply, struct buf *why)
{
    const struct known_index *index = &all->indexes[call->query.index];
    bool is_known = index->since < call->sent.event;

    if (reply.data[0] != '-') {
        if (!is_excused && is_known && index->state == INDEX_ABSENT) {
            buf_must_printf(why, "a dropped index answers");
        } else if (history_judge(&all->history, call, reply, why)) {
            return true;
        } else if (all->world->is_noisy) {
            history_dump(&all->history, call);
            printf("the reply at %lld:\n", (long long)call->answered_ms);
            (void)fwrite(reply.data, 1, reply.size, stdout);
        }
        return false;
    }
    buf_must_printf(why, "%.*s", (int)min_u64(reply.size - 2, 70), reply.data);
    if (is_unknown_index(reply))
        return !is_known || index->state != INDEX_DEFINED;
    return is_excused &&
           (contains(reply, "-NOQUORUM") || contains(reply, "-LOADING"));
}

static void
fail_search(struct search_clients *all, uint32_t node,
            const struct search_call *call, struct buf *why)
{
    buf_must_printf(why, ", after %lld ms: ",
                    (long long)(call->answered_ms - call->sent.wall_ms));
    model_print_query(why, &call->query);
    ordered_fail(all->world, "node %u: %.*s", node, (int)why->used - 1,
                 why->data);
}

static void
end_search(struct search_client *client, struct bytes *rest)
{
    struct search_clients *all = client->all;
    struct bytes reply = reply_take(rest);
    struct buf why = {0};

    all->totals.searches += reply.data[0] != '-';
    all->totals.refused += contains(reply, "-NOQUORUM");
    client->call.answered_ms = wall_ms(all);
    if (!judge_search(all, &client->call, client->is_excused, reply, &why))
        fail_search(all, client->node, &client->call, &why);
    availability_judge(all->availability,
                       &(struct answered_command){.node = client->node,
                                                  .sent_ms = client->sent_ms,
                                                  .reply = reply});
    buf_deinit(&why);
}

static bool
is_refusal(struct bytes reply)
{
    static const char *const errors[] = {"-WRONGTYPE", "-ERR",     "-NOQUORUM",
                                         "-OOM",       "-LOADING", "-Existing"};

    for (size_t i = 0; i < ARRAY_LEN(errors); i++) {
        if (reply.data[0] == '-' && contains(reply, errors[i])) return true;
    }
    return false;
}

/* An error before or within the reply of EXEC leaves the outcome unknown. */
static void
end_write(struct search_client *client, struct bytes *rest)
{
    struct search_clients *all = client->all;
    struct bytes reply = {0};
    bool is_unknown = false;

    for (uint32_t i = 1; i <= client->write_replies; i++) {
        reply = reply_take(rest);
        is_unknown |= contains(reply, "\n-") ||
                      (reply.data[0] == '-' &&
                       (i < client->write_replies || !is_refusal(reply)));
    }
    all->totals.writes++;
    all->totals.unknown_writes += is_unknown;
    if (!is_unknown)
        history_close_write(&all->history, client->call.written_key,
                            reply.data[0] != '-', wall_ms(all));
}

static void
on_bytes(void *context, struct sim_conn *conn, struct bytes bytes)
{
    struct search_client *client = context;
    struct bytes rest;

    (void)conn;
    if (bytes.size == 0) return;
    buf_must_add(&client->input, bytes.data, bytes.size);
    rest = buf_bytes(&client->input);
    for (uint32_t i = 0; i < client->replies; i++) {
        if (reply_take(&rest).size == 0) return;
    }
    ASSERT(rest.size == 0);
    rest = buf_bytes(&client->input);
    client->is_excused |= client->all->world->disturbed >> client->node & 1;
    if (client->call.follows_write) end_write(client, &rest);
    if (client->has_search) end_search(client, &rest);
    if (rest.size > 0) end_write(client, &rest);
    client->replies = 0;
}

/* ---- Clients ---- */

static void
begin_write(struct search_client *client, struct buf *out)
{
    struct search_clients *all = client->all;
    uint32_t key = roll(all, roll(all, 2) ? BUSY_KEYS : all->history.key_count);
    struct model_write write = model_any_write(rng_of(all), wall_ms(all));
    size_t from = out->used;

    if (client->expiring_key != NO_KEY && roll(all, 3) == 0) {
        key = client->expiring_key;
        write.kind = WRITE_PERSIST;
        write.values.expire_ms = 0;
    }
    client->expiring_key =
        write.kind == WRITE_EXPIRE || write.values.expire_ms != 0 ? key
                                                                  : NO_KEY;
    if (all->history.keys[key].has_open_write) return;
    history_open_write(&all->history, key, &write, wall_ms(all));
    model_print_write(out, key, &write, all->pad_bytes, rng_of(all));
    client->call.written_key = key;
    client->call.follows_write = from == 0;
    client->write_replies = count_lines(buf_rest(out, from));
}

static struct search_call
any_call(struct search_clients *all)
{
    return (struct search_call){
        .query = model_any_query(rng_of(all), all->history.key_count),
        .sent = history_now(&all->history, wall_ms(all)),
        .written_key = NO_KEY};
}

static void
send_request(struct search_client *client)
{
    struct search_clients *all = client->all;
    bool writes = all->may_write && client >= all->each + all->world->nodes;
    bool writes_first = roll(all, 3) != 0;
    struct buf out = {0};

    client->call = any_call(all);
    client->has_search = !writes || roll(all, 3) == 0;
    if (writes && writes_first) begin_write(client, &out);
    if (client->has_search) model_print_query(&out, &client->call.query);
    if (writes && !writes_first) begin_write(client, &out);
    if (out.used == 0) return;
    client->replies = count_lines(buf_bytes(&out));
    client->input.used = 0;
    client->is_excused = false;
    client->sent_ms = sim_now_ms(all->world->sim);
    sim_to_arrays(&out);
    sim_send(all->world->sim, client->conn, buf_bytes(&out));
    buf_deinit(&out);
}

/* Until a new node has met the ring, it has keys of its own. */
static bool
is_in_ring(struct sim *sim, uint32_t node)
{
    return sim_is_up(sim, node) && !sim_ring_view(sim, node)->is_alone;
}

/* A client that only searches sometimes hangs up, which cancels its search. */
static bool
has_to_reconnect(const struct search_client *client)
{
    struct search_clients *all = client->all;

    return sim_is_closed(client->conn) ||
           client->life != sim_life(all->world->sim, client->node) ||
           (all->may_search && client->replies == 1 && client->has_search &&
            roll(all, 20) == 0);
}

static void
step(void *context)
{
    struct search_client *client = context;
    struct search_clients *all = client->all;
    struct sim *sim = all->world->sim;
    int64_t think_ms = 1 + roll(all, roll(all, 8) ? THINK_MS : 8);

    sim_at(sim, sim_now_ms(sim) + think_ms, step, client);
    if (client->conn != NULL && has_to_reconnect(client)) {
        sim_disconnect(sim, client->conn);
        client->conn = NULL;
        client->replies = 0;
    }
    if (client->conn == NULL) {
        client->life = sim_life(sim, client->node);
        if (is_in_ring(sim, client->node))
            client->conn =
                sim_connect(sim, client->node, roll(all, sim_workers(sim)),
                            client, NULL, on_bytes);
    } else if (client->replies == 0 && all->may_search) {
        send_request(client);
    }
    client->is_excused |= all->world->disturbed >> client->node & 1;
}

static void
await_replies(struct search_clients *all, bool of_searches)
{
    struct sim *sim = all->world->sim;
    int64_t until_ms = sim_now_ms(sim) + HANG_MS;

    for (size_t i = 0; i < ARRAY_LEN(all->each); i++) {
        const struct search_client *client = &all->each[i];

        while (client->replies > 0 &&
               (of_searches || client->call.written_key != NO_KEY)) {
            if (sim_now_ms(sim) > until_ms) {
                ordered_fail(all->world, "node %u does not reply",
                             client->node);
                return;
            }
            (void)sim_run_for(sim, 5);
        }
    }
}

/* ---- Definitions and flushes ---- */

static void
learn(struct search_clients *all, uint32_t indexes, enum known_state state)
{
    for (uint32_t i = 0; i < MODEL_INDEXES; i++) {
        if (indexes >> i & 1)
            all->indexes[i] =
                (struct known_index){state, ++all->history.events};
    }
}

/* Return true if a member has acknowledged the command, which gives a state to
 * the indexes whose bits are set. Only the nodes that it reaches must know. */
static bool
administer(struct search_clients *all, const char *line, uint32_t indexes,
           enum known_state state)
{
    struct ordered_world *world = all->world;
    uint32_t node = ordered_pick(world, world->members);
    const char *reply = "";

    learn(all, indexes, INDEX_UNSURE);
    if (is_in_ring(world->sim, node)) reply = sim_call(world->sim, node, line);
    if (world->is_noisy)
        printf("%lld: node %u: %.24s: %s\n", (long long)sim_now_ms(world->sim),
               node, line, reply);
    if (!(world->disturbed >> node & 1)) {
        if (strcmp(reply, "+OK\r\n") != 0)
            ordered_fail(world, "node %u: %.24s got %.80s", node, line, reply);
        if (!(world->unlinked >> node & 1)) learn(all, indexes, state);
    }
    return strcmp(reply, "+OK\r\n") == 0;
}

static void
create(struct search_clients *all, enum model_index index)
{
    char line[320];

    (void)snprintf(line, sizeof(line), "FT.CREATE %s %s",
                   model_index_name(index), model_index_definition(index));
    (void)administer(all, line, 1U << index, INDEX_DEFINED);
}

static void
create_some(struct search_clients *all)
{
    for (uint32_t index = 0; index < MODEL_INDEXES; index++) {
        if (all->indexes[index].state == INDEX_ABSENT && roll(all, 3) != 0)
            create(all, index);
    }
}

static bool
drop(struct search_clients *all, enum model_index index, const char *option)
{
    char line[64];

    (void)snprintf(line, sizeof(line), "FT.DROPINDEX %s%s",
                   model_index_name(index), option);
    return administer(all, line, 1U << index, INDEX_ABSENT);
}

static bool
flush(struct search_clients *all)
{
    static const char *const lines[] = {
        "FLUSHALL", "FLUSHDB ASYNC", "EVAL \"return redis.call('flushdb')\" 0"};

    return administer(all, lines[roll(all, ARRAY_LEN(lines))], UINT32_MAX,
                      INDEX_ABSENT);
}

/* This is a write of every key, so none may have another. */
static void
delete_in_bulk(struct search_clients *all, enum write_kind kind)
{
    struct search_history *history = &all->history;

    await_replies(all, false);
    for (uint32_t key = 0; key < history->key_count; key++) {
        if (history->keys[key].has_open_write) return;
    }
    for (uint32_t key = 0; key < history->key_count; key++)
        history_open_write(history, key, &(struct model_write){.kind = kind},
                           wall_ms(all));
    if (!(kind == WRITE_DEL ? flush(all) : drop(all, PART, " DD"))) return;
    for (uint32_t key = 0; key < history->key_count; key++)
        history_close_write(history, key, true, wall_ms(all));
}

void
search_clients_administer(struct search_clients *all)
{
    enum model_index index = roll(all, MODEL_INDEXES);

    if (roll(all, 8) == 0) {
        all->may_write = false;
        delete_in_bulk(all, WRITE_DEL);
    } else if (all->indexes[index].state == INDEX_ABSENT) {
        create(all, index);
    } else if (all->indexes[index].state == INDEX_UNSURE) {
        return;
    } else if (index == PART && roll(all, 4) != 0) {
        all->may_write = false;
        delete_in_bulk(all, WRITE_DROP_PART);
    } else {
        (void)drop(all, index, "");
    }
    all->may_write = true;
    create_some(all);
}

/* ---- A quiet ring ---- */

/* Send and free the commands. The replies last until the node's next ones. */
static struct bytes
converse(struct search_clients *all, uint32_t node, struct buf *commands)
{
    uint32_t count = count_lines(buf_bytes(commands));
    const struct buf *got = &all->world->sim->callers[node][QUIET_CONN].got;
    struct bytes replies, rest;

    buf_must_add(commands, "", 1);
    sim_say(all->world->sim, node, QUIET_CONN, commands->data);
    buf_deinit(commands);
    (void)sim_hear(all->world->sim, node, QUIET_CONN, count);
    rest = replies = bytes_of(got->data, got->used - 1); /* may contain zeros */
    for (; count > 0; count--) {
        if (reply_take(&rest).size > 0) continue;
        ordered_fail(all->world, "node %u does not reply at rest", node);
        return (struct bytes){0};
    }
    return replies;
}

static struct doc
parse_key(struct bytes *rest)
{
    struct bytes hash = reply_take(rest), json = reply_take(rest);
    struct bytes field_times = reply_take(rest);
    int64_t expire_ms = reply_take_number(rest);
    struct doc doc = {.expire_ms = expire_ms > 0 ? expire_ms : 0};

    if (expire_ms == -2) return doc;
    if (json.data[0] == '$') {
        model_read_field(&doc, BYTES_LIT("$"), reply_take_string(&json));
    } else if (hash.data[0] == '-') {
        doc.type = DOC_STRING;
    } else {
        for ((void)reply_take_number(&hash); hash.size > 0;) {
            struct bytes name = reply_take_string(&hash);

            model_read_field(&doc, name, reply_take_string(&hash));
        }
        (void)reply_take_number(&field_times);
        expire_ms = reply_take_number(&field_times);
        if (expire_ms > 0) doc.tag_expire_ms = expire_ms;
        if (expire_ms == -2) doc.tag[0] = '\0';
    }
    return doc;
}

/* Return the number of keys that exist. */
static uint32_t
read_keys(struct search_clients *all)
{
    uint32_t node = ordered_pick(all->world, all->world->members), count = 0;
    int64_t sent_ms = wall_ms(all);
    struct buf out = {0};
    struct bytes rest;

    for (uint32_t key = 0; key < all->history.key_count; key++)
        buf_must_printf(&out,
                        "HGETALL " DOC_KEY "\nJSON.GET " DOC_KEY
                        "\nHPEXPIRETIME " DOC_KEY
                        " FIELDS 1 tag\nPEXPIRETIME " DOC_KEY "\n",
                        key, key, key, key);
    rest = converse(all, node, &out);
    for (uint32_t key = 0; rest.size > 0; key++) {
        struct doc doc = parse_key(&rest);

        count += doc.type != DOC_ABSENT;
        if (!history_read(&all->history, key, &doc, sent_ms, wall_ms(all)))
            ordered_fail(all->world, "node %u reads a wrong value of key %u",
                         node, key);
    }
    /* What that node has found expired may still be alive on another. */
    (void)sim_run_for(all->world->sim, EXPIRY_SLACK_MS);
    return count;
}

static bool
search_exactly(struct search_clients *all, uint32_t node,
               struct search_call *call, struct buf *why)
{
    const struct search_history history = all->history;
    struct buf out = {0};
    struct bytes reply;
    bool is_right;

    model_print_query(&out, &call->query);
    reply = converse(all, node, &out);
    call->answered_ms = wall_ms(all);
    why->used = 0;
    all->history.may_evict = all->history.may_fork = false;
    is_right = reply.size == 0 || judge_search(all, call, false, reply, why);
    all->history = history;
    return is_right;
}

/* Eviction goes on without writes. So a mismatch stands only if the walks
 * before and after the search have found as many keys. */
static void
compare_one(struct search_clients *all, uint32_t node, uint32_t *keys)
{
    struct search_call call = any_call(all);
    struct buf why = {0};

    while (!search_exactly(all, node, &call, &why)) {
        uint32_t before = *keys;

        if (!all->history.may_evict || (*keys = read_keys(all)) >= before) {
            buf_must_printf(&why, ", at rest");
            fail_search(all, node, &call, &why);
            break;
        }
    }
    all->totals.exact++;
    buf_deinit(&why);
}

/* Gossip has spread or dropped every change whose outcome was unknown. */
static void
list_indexes(struct search_clients *all)
{
    const char *names =
        sim_call(all->world->sim, ordered_pick(all->world, all->world->members),
                 "FT._LIST");

    for (uint32_t i = 0; i < MODEL_INDEXES; i++) {
        enum known_state state = strstr(names, model_index_name(i)) != NULL
                                     ? INDEX_DEFINED
                                     : INDEX_ABSENT;

        if (all->indexes[i].state == INDEX_UNSURE) learn(all, 1U << i, state);
        if (all->indexes[i].state != state)
            ordered_fail(all->world, "FT._LIST is wrong about %s",
                         model_index_name(i));
    }
}

void
search_clients_compare(struct search_clients *all)
{
    struct ordered_world *world = all->world;
    uint32_t keys;

    all->may_search = all->may_write = false;
    await_replies(all, true);
    if (!ordered_settle(world)) return;
    world->disturbed = world->unlinked = 0;
    list_indexes(all);
    keys = read_keys(all);
    create_some(all);
    for (uint32_t i = 0; i < world->nodes * QUIET_SEARCHES; i++) {
        if (world->members >> i % world->nodes & 1)
            compare_one(all, i % world->nodes, &keys);
    }
    if (all->verdict.count > 0)
        ordered_fail(world, "%.*s", (int)all->verdict.text.used,
                     all->verdict.text.data);
}

static void
write_every_key(struct search_clients *all)
{
    struct buf out = {0};

    for (uint32_t key = 0; key < all->history.key_count; key++) {
        struct model_write write;

        do
            write = model_any_write(rng_of(all), wall_ms(all));
        while (write.values.type == DOC_ABSENT);
        history_open_write(&all->history, key, &write, wall_ms(all));
        model_print_write(&out, key, &write, all->pad_bytes, rng_of(all));
        if (contains(converse(all, 0, &out), "\n-"))
            ordered_fail(all->world, "the first write of key %u fails", key);
        history_close_write(&all->history, key, true, wall_ms(all));
    }
}

void
search_clients_start(struct search_clients *all)
{
    struct ordered_world *world = all->world;

    create(all, JSONS);
    create(all, PART);
    write_every_key(all);
    create(all, HASHES);
    all->availability =
        availability_new(world->sim, world->nodes, &all->verdict);
    for (uint32_t i = 0; i < world->nodes * SEARCH_CLIENTS_EACH; i++) {
        all->each[i].all = all;
        all->each[i].node = i % world->nodes;
        all->each[i].expiring_key = NO_KEY;
        step(&all->each[i]);
    }
}

void
search_clients_end(struct search_clients *all)
{
    for (size_t i = 0; i < ARRAY_LEN(all->each); i++)
        buf_deinit(&all->each[i].input);
    availability_free(all->availability);
    verdict_deinit(&all->verdict);
    search_history_deinit(&all->history);
}
