#include "node/messages/queries.h"

#include "base/memory.h"
#include "node/links/bus.h"
#include "node/reports/observe.h"
#include "node/services/search/search_host.h"
#include "node/services/sentinel/sentinel_host.h"
#include "node/services/service/api.h"
#include "node/services/settings/catalog_sync.h"
#include "node/services/settings/config_set.h"
#include "node/view/part.h"
#include "redis/command/server/info/info_keyspace.h"
#include "redis/command/server/info/key_census.h"
#include "redis/command/txn/nested.h"
#include "redis/script/sharing.h"

/* Beyond these, a query is sent where it can be, but nobody waits for it. */
enum { OPEN_MAX = 4096, OPEN_BYTES_MAX = 64 << 20 };
/* It doubles, so that a busy node does not pile up copies of a question. */
enum { FIRST_REPEAT_MS = 500 };

struct peer {
    uint16_t node;
    bool is_sent;
};

struct query {
    struct dlist link;
    uint64_t id, sum;
    int64_t deadline_ms;
    int64_t repeat_ms, repeat_interval_ms; /* if gathering.is_repeated */
    struct peer_query request; /* its bytes are in `letter` and `context` */
    struct buf letter, context;
    struct peer *peers; /* that have not answered */
    uint32_t peer_count;
    uint32_t least_sum;         /* a lower one counts as 0 */
    struct session *session;    /* that waits for the reply, or NULL */
    bool *is_done;              /* of a suspended command, or NULL */
    struct gathering gathering; /* all NULL unless from queries_gather */
};

struct head {
    struct mail_address from;
    uint64_t id;
    enum peer_topic topic;
};

/* One worker's open queries. */
struct queries {
    struct dlist open;
    uint32_t count;
    size_t bytes;
    uint64_t last_id;
    bool has_unsent; /* some peer has no link yet */
};

static struct queries *
state_of(const struct worker *worker)
{
    return worker_state(worker, SERVICE_QUERIES);
}

static struct query *
query_at(struct dlist *link)
{
    return CONTAINER_OF(link, struct query, link);
}

static void
put_head(const struct worker *worker, struct buf *out, uint64_t id,
         enum peer_topic topic)
{
    wire_put_u16(out, mail_own_node(worker));
    wire_put_u8(out, (uint8_t)worker_index(worker));
    wire_put_u64(out, id);
    wire_put_u8(out, (uint8_t)topic);
}

static uint64_t
next_id(struct worker *worker)
{
    /* An answer to an earlier run of the process must not match. */
    if (state_of(worker)->last_id == 0)
        state_of(worker)->last_id = (uint64_t)worker_env(worker)->wall_ms << 20;
    return ++state_of(worker)->last_id;
}

/* For no client. The answer goes to the topic all the same. */
static void
ask_node(struct worker *worker, uint16_t node, enum peer_topic topic,
         struct bytes question)
{
    struct buf letter = {0};

    put_head(worker, &letter, next_id(worker), topic);
    wire_put_raw(&letter, question);
    (void)mail_send(worker, (struct mail_address){node, MAIL_ANY_WORKER},
                    MAIL_QUESTION, buf_bytes(&letter));
    buf_deinit(&letter);
}

/* ---- topics ---- */

static bool
is_of_catalog(enum peer_topic topic)
{
    return topic == TOPIC_CATALOG_MERGE || topic == TOPIC_CATALOG_COMPARE ||
           topic == TOPIC_CATALOG_REPEAT;
}

static void
answer(struct worker *worker, enum peer_topic topic, struct bytes question,
       struct buf *out)
{
    if (is_of_catalog(topic)) {
        catalog_sync_answer(worker, topic, question, out);
        search_host_follow(worker_node(worker));
    } else if (topic == TOPIC_MASTER_NAME) {
        failover_host_take_name(worker_node(worker), question);
    } else if (topic == TOPIC_DATABASES) {
        info_keyspace_answer(worker_shared(worker)->store, out);
    } else if (topic == TOPIC_KEY_CENSUS) {
        (void)key_census_answer(worker_env(worker), false, out);
    } else if (topic == TOPIC_SETTING) {
        config_set_adopt(worker, question);
    } else if (topic == TOPIC_REPORTS) {
        observe_answer(worker, question, out);
    } else {
        sharing_answer(worker_env(worker), topic, question, out);
    }
}

static uint64_t
take(struct worker *worker, const struct head *head, struct bytes body)
{
    struct buf records = {0};

    if (head->topic >= TOPIC_MASTER_NAME) return 0; /* these have no sum */
    if (head->topic == TOPIC_CATALOG_REPEAT)
        return body.size == 1 && body.data[0] == 1;
    if (!is_of_catalog(head->topic))
        return sharing_take(worker_env(worker), head->topic, body);
    if (catalog_sync_take(worker, head->from.node, head->topic, body, &records))
        ask_node(worker, head->from.node, TOPIC_CATALOG_MERGE,
                 buf_bytes(&records));
    buf_deinit(&records);
    search_host_follow(worker_node(worker));
    return 0;
}

/* ---- a query's life ---- */

static bool
is_awaited(const struct worker *worker, const struct query *query,
           uint32_t node)
{
    if (query->gathering.awaits != NULL)
        return query->gathering.awaits(query->gathering.self, (uint16_t)node);
    return node != mail_own_node(worker) &&
           (ring_view_health(ring_view(worker_ring(worker)), node) &
            PEER_REACHABLE);
}

static bool
is_remote(const struct ring_view *view, uint32_t node)
{
    return ring_view_dc(view, node) != ring_view_dc(view, view->self);
}

/* Return true if this data centre has a reachable copy of every slot, and none
 * that is still being filled. */
static bool
has_all_slots_nearby(const struct ring_view *view)
{
    const struct ring_map *map = ring_view_map(view);
    const struct ring_list *checked = NULL;

    for (uint32_t slot = 0; map != NULL && slot < view->slot_count; slot++) {
        const struct ring_list *list = ring_map_list(map, slot);
        bool has_copy = false;

        if (list == checked) continue;
        for (uint32_t i = 0; i < list->count; i++) {
            uint32_t health = ring_view_health(view, list->owners[i]);

            if (is_remote(view, list->owners[i]) || !(health & PEER_REACHABLE))
                continue;
            if (health & PEER_RETURNING) return false;
            has_copy = true;
        }
        if (!has_copy) return false;
        checked = list;
    }
    return map != NULL;
}

static void
drop_remote_peers(const struct ring_view *view, struct query *query)
{
    uint32_t remote = 0, kept = 0;

    for (uint32_t i = 0; i < query->peer_count; i++)
        remote += is_remote(view, query->peers[i].node);
    if (remote == 0 || !has_all_slots_nearby(view)) return;
    for (uint32_t i = 0; i < query->peer_count; i++) {
        if (!is_remote(view, query->peers[i].node))
            query->peers[kept++] = query->peers[i];
    }
    query->peer_count = kept;
}

static void
list_peers(const struct worker *worker, struct query *query)
{
    const struct bus *bus = worker_bus(worker);
    uint32_t i;

    if (bus == NULL) return;
    query->peers =
        mem_must_array(NULL, bus->peer_count + 1, sizeof(struct peer));
    if (is_awaited(worker, query, mail_own_node(worker)))
        query->peers[query->peer_count++] =
            (struct peer){mail_own_node(worker), false};
    for (i = 0; i < bus->peer_count; i++) {
        const struct bus_peer *peer = bus->peers[i];

        if (peer->number != 0 && !peer->is_gone &&
            is_awaited(worker, query, peer->number))
            query->peers[query->peer_count++] =
                (struct peer){(uint16_t)peer->number, false};
    }
    if (query->request.stays_local)
        drop_remote_peers(ring_view(worker_ring(worker)), query);
}

/* This node is one, and so are those that it cannot reach. */
static uint32_t
count_members(const struct worker *worker)
{
    const struct bus *bus = worker_bus(worker);
    uint32_t count = 1;

    for (uint32_t i = 0; bus != NULL && i < bus->peer_count; i++)
        count += !bus->peers[i]->is_gone && !bus->peers[i]->is_forgotten;
    return count;
}

static uint64_t
sum_of(const struct query *query)
{
    return query->sum >= query->least_sum ? query->sum : 0;
}

static void
send_unsent(struct worker *worker, struct query *query)
{
    uint32_t i;

    for (i = 0; i < query->peer_count; i++) {
        struct peer *peer = &query->peers[i];

        if (peer->is_sent) continue;
        peer->is_sent = mail_send(
            worker, (struct mail_address){peer->node, MAIL_ANY_WORKER},
            MAIL_QUESTION, buf_bytes(&query->letter));
        state_of(worker)->has_unsent |= !peer->is_sent;
    }
}

static struct query *
send_query(struct worker *worker, const struct peer_query *request, uint64_t id,
           const struct gathering *gathering)
{
    struct query *query = mem_must_zero(sizeof(*query));

    query->id = id;
    query->request = *request;
    if (gathering != NULL) query->gathering = *gathering;
    if (request->needs_all) query->least_sum = count_members(worker);
    list_peers(worker, query);
    if (query->peer_count > 0) {
        put_head(worker, &query->letter, id, request->topic);
        wire_put_raw(&query->letter, request->question);
        if (!query->gathering.is_delayed) send_unsent(worker, query);
    }
    return query;
}

static void
free_query(struct query *query)
{
    buf_deinit(&query->letter);
    buf_deinit(&query->context);
    mem_free(query->peers);
    mem_free(query);
}

bool
queries_have_room(const struct worker *worker)
{
    return state_of(worker)->count < OPEN_MAX &&
           state_of(worker)->bytes <= OPEN_BYTES_MAX;
}

/* Return false if there is nothing to wait for, or no room to. */
static bool
keep_open(struct worker *worker, struct query *query)
{
    struct queries *queries = state_of(worker);
    const struct cmd_env *env = worker_env(worker);

    if (query->gathering.awaits == NULL &&
        (query->peer_count == 0 || !queries_have_room(worker)))
        return false;
    wire_put_raw(&query->context, query->request.context);
    query->deadline_ms =
        env->now_ms +
        (query->request.timeout_ms > 0
             ? query->request.timeout_ms
             : settings_int(env->shared->settings, SETTING_QUORUM_TIMEOUT_MS));
    dlist_append(&queries->open, &query->link);
    queries->count++;
    queries->bytes += query->letter.used + query->context.used;
    return true;
}

static uint64_t
ask_self(struct worker *worker, const struct peer_query *request)
{
    const struct head head = {.topic = request->topic};
    struct buf own = {0};
    uint64_t sum;

    answer(worker, request->topic, request->question, &own);
    sum = take(worker, &head, buf_bytes(&own));
    buf_deinit(&own);
    return sum;
}

/* Return true if the session must wait. Otherwise the reply is written. */
static bool
begin_query(struct worker *worker, struct peer_query request,
            struct session *session, struct reply *reply)
{
    uint64_t sum;

    do {
        struct query *query;

        sum = request.includes_self ? ask_self(worker, &request) : 0;
        query = send_query(worker, &request, next_id(worker), NULL);
        query->sum = sum;
        query->session = session;
        sum = sum_of(query);
        if (!keep_open(worker, query)) {
            free_query(query);
        } else if (session != NULL) {
            return true;
        }
    } while (request.follow_up != NULL &&
             request.follow_up(request.context, sum, &request));
    if (request.finish != NULL)
        request.finish(worker_env(worker), request.context, sum, reply);
    return false;
}

static void
reply_to_session(struct worker *worker, const struct query *query)
{
    const struct peer_query *request = &query->request;
    struct bytes context = buf_bytes(&query->context);
    struct peer_query next;
    struct reply reply;
    bool waits = false;

    reply_init(&reply);
    reply.proto = query->session->client.proto;
    if (request->follow_up != NULL &&
        request->follow_up(context, sum_of(query), &next)) {
        waits = begin_query(worker, next, query->session, &reply);
    } else if (request->finish != NULL) {
        request->finish(worker_env(worker), context, sum_of(query), &reply);
    }
    if (!waits) {
        session_finish(query->session, worker_env(worker),
                       buf_bytes(&reply.out));
        worker_wake(worker, query->session);
    }
    reply_deinit(&reply);
}

static void
close_query(struct worker *worker, struct query *query)
{
    dlist_remove(&query->link);
    state_of(worker)->count--;
    state_of(worker)->bytes -= query->letter.used + query->context.used;
    if (query->is_done != NULL) *query->is_done = true;
    if (query->session != NULL) reply_to_session(worker, query);
    for (uint32_t i = 0; i < query->peer_count; i++) {
        if (query->gathering.miss != NULL)
            query->gathering.miss(query->gathering.self, query->peers[i].node);
    }
    if (query->gathering.end != NULL)
        query->gathering.end(query->gathering.self);
    free_query(query);
}

static void
queries_deinit(struct worker *worker)
{
    struct dlist *open = &state_of(worker)->open, *link, *next;

    for (link = open->next; link != open; link = next) {
        next = link->next;
        close_query(worker, query_at(link));
    }
}

void
queries_forget(struct worker *worker, const struct session *session)
{
    struct dlist *open = &state_of(worker)->open, *link;

    for (link = open->next; link != open; link = link->next) {
        if (query_at(link)->session == session) query_at(link)->session = NULL;
    }
}

static void
repeat_if_due(struct query *query, int64_t now_ms)
{
    if (!query->gathering.is_repeated || now_ms < query->repeat_ms) return;
    query->repeat_interval_ms *= 2;
    query->repeat_ms = now_ms + query->repeat_interval_ms;
    for (uint32_t i = 0; i < query->peer_count; i++)
        query->peers[i].is_sent = false;
}

/* Send what is unsent, and end queries that nobody will answer any more. */
static void
queries_advance(struct worker *worker)
{
    struct dlist *open = &state_of(worker)->open, *link, *next;

    state_of(worker)->has_unsent = false;
    for (link = open->next; link != open; link = next) {
        struct query *query = query_at(link);
        uint32_t kept = 0, i;

        next = link->next;
        for (i = 0; i < query->peer_count; i++) {
            if (is_awaited(worker, query, query->peers[i].node))
                query->peers[kept++] = query->peers[i];
        }
        query->peer_count = kept;
        if (kept == 0 || worker_env(worker)->now_ms >= query->deadline_ms) {
            close_query(worker, query);
        } else {
            repeat_if_due(query, worker_env(worker)->now_ms);
            send_unsent(worker, query);
        }
    }
}

/* ---- asking ---- */

void
queries_ask_peers(struct cmd_call *call, const struct peer_query *request)
{
    if (begin_query(worker_of_call(call), *request,
                    call->is_in_exec ? NULL : session_of_call(call),
                    call->reply))
        call->client->flags |= CLIENT_WAITING;
}

bool
queries_await_peers(struct cmd_call *call, const struct peer_query *request)
{
    struct worker *worker = worker_of_call(call);
    struct query *query = send_query(worker, request, next_id(worker), NULL);
    enum nested_result result = NESTED_DONE;
    bool is_done = false;
    uint64_t turns;

    if (!keep_open(worker, query)) {
        free_query(query);
        return true;
    }
    query->is_done = &is_done;
    do {
        turns = worker_turns(worker);
        result = nested_wait(call);
    } while (!is_done && result == NESTED_DONE &&
             turns != worker_turns(worker));
    if (!is_done) query->is_done = NULL;
    return result == NESTED_DONE;
}

/* The turn does not change if the nest cannot suspend its command. */
bool
queries_exchange(struct cmd_call *call, struct exchange *exchange)
{
    struct worker *worker = worker_of_call(call);
    const struct node_effects *effects = node_effects(worker_node(worker));
    uint64_t turns = worker_turns(worker);
    enum nested_result result = nested_wait(call);
    struct errand *errand = NULL;

    if (result == NESTED_DONE && effects->errand_start != NULL &&
        turns != worker_turns(worker))
        errand = effects->errand_start(exchange);
    if (errand == NULL) return result == NESTED_DONE;
    while (result == NESTED_DONE && !effects->errand_poll(errand, exchange))
        result = nested_wait(call);
    effects->errand_release(errand);
    return result == NESTED_DONE;
}

void
queries_tell_peers(struct cmd_call *call, enum peer_topic topic,
                   struct bytes question)
{
    const struct peer_query request = {.topic = topic, .question = question};

    free_query(send_query(worker_of_call(call), &request, 0, NULL));
}

void
queries_tell_self(struct worker *worker, enum peer_topic topic,
                  struct bytes question)
{
    (void)ask_self(worker,
                   &(struct peer_query){.topic = topic, .question = question});
}

void
queries_gather(struct worker *worker, enum peer_topic topic,
               struct bytes question, int64_t timeout_ms,
               const struct gathering *gathering)
{
    const struct peer_query request = {.topic = topic, .question = question};
    struct query *query =
        send_query(worker, &request, next_id(worker), gathering);

    if (keep_open(worker, query)) {
        state_of(worker)->has_unsent |= query->peer_count == 0; /* to end it */
        query->deadline_ms = worker_env(worker)->now_ms + timeout_ms;
        query->repeat_interval_ms = FIRST_REPEAT_MS;
        query->repeat_ms = worker_env(worker)->now_ms + FIRST_REPEAT_MS;
    } else {
        free_query(query);
        gathering->end(gathering->self);
    }
}

static void
queries_tick(struct worker *worker)
{
    struct buf question = {0};
    uint16_t node =
        worker_index(worker) == 0 ? catalog_sync_tick(worker, &question) : 0;

    if (node != 0)
        ask_node(worker, node, TOPIC_CATALOG_COMPARE, buf_bytes(&question));
    buf_deinit(&question);
    queries_advance(worker);
}

/* ---- letters ---- */

static void
on_question(struct worker *worker, const struct head *head, struct bytes body)
{
    struct buf letter = {0};

    put_head(worker, &letter, head->id, head->topic);
    if (head->topic != TOPIC_COMMAND) {
        answer(worker, head->topic, body, &letter);
        if (head->id != 0)
            (void)mail_send(worker, head->from, MAIL_ANSWER,
                            buf_bytes(&letter));
    } else if (part_answer(worker, head->from, body, &letter) &&
               head->id != 0) {
        (void)mail_answer_directly(worker, head->from, MAIL_ANSWER,
                                   buf_bytes(&letter));
    }
    buf_deinit(&letter);
}

static void
count_answer(struct worker *worker, struct query *query, uint16_t node,
             struct bytes body, uint64_t number)
{
    uint32_t i = 0;

    while (i < query->peer_count && query->peers[i].node != node)
        i++;
    if (i == query->peer_count) return;
    query->peers[i] = query->peers[--query->peer_count];
    query->sum += number;
    if (query->request.merge != NULL) {
        state_of(worker)->bytes -= query->context.used;
        query->request.merge(&query->context, body);
        state_of(worker)->bytes += query->context.used;
    }
    if (query->gathering.take != NULL)
        query->gathering.take(query->gathering.self, node, body);
    if (query->peer_count == 0 || (query->request.ends_at_first && number > 0))
        close_query(worker, query);
}

static void
on_answer(struct worker *worker, const struct head *head, struct bytes body)
{
    struct dlist *open = &state_of(worker)->open, *link = open->next;
    uint64_t number = take(worker, head, body);

    while (link != open && query_at(link)->id != head->id)
        link = link->next;
    if (link != open)
        count_answer(worker, query_at(link), head->from.node, body, number);
}

static void
queries_on_letter(struct worker *worker, const struct letter *letter)
{
    struct wire_reader reader = wire_reader(letter->payload);
    struct head head;
    struct bytes body;

    head.from.node = wire_u16(&reader);
    head.from.worker = wire_u8(&reader);
    head.id = wire_u64(&reader);
    head.topic = (enum peer_topic)wire_u8(&reader);
    body = wire_rest(&reader);
    if (reader.is_bad) return;
    if (letter->kind == MAIL_QUESTION) {
        on_question(worker, &head, body);
    } else {
        on_answer(worker, &head, body);
    }
}

void
queries_turn_end(struct worker *worker)
{
    if (UNLIKELY(state_of(worker)->has_unsent)) queries_advance(worker);
}

static void
queries_start(struct node *node, const struct node_config *config)
{
    for (uint32_t i = 0; i < config->worker_count; i++)
        dlist_init(&state_of(node_worker(node, i))->open);
}

static void
queries_release(struct node *node)
{
    for (uint32_t i = 0; i < node_worker_count(node); i++)
        queries_deinit(node_worker(node, i));
}

const struct service queries_service = {
    .id = SERVICE_QUERIES,
    .worker_bytes = sizeof(struct queries),
    .start = queries_start,
    .tick = queries_tick,
    .mail = {MAIL_QUESTION, MAIL_ANSWER},
    .letter = queries_on_letter,
    .release = queries_release,
};
