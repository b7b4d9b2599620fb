/*
 * A fetch asks one holder, and then all members twice. A value can move to a
 * holder during one round, but a holder never drops it. So two rounds without
 * it prove that it is lost.
 */
#include "cluster/replication/host/lean/lean_exchange.h"

#include "base/memory.h"
#include "cluster/replication/host/carrier.h"
#include "cluster/replication/host/directory.h"
#include "cluster/replication/host/durable.h"
#include "cluster/replication/host/guard.h"
#include "cluster/replication/host/lean/lean_message.h"
#include "cluster/replication/host/lean/lean_retained.h"
#include "cluster/replication/repair/changes.h"

enum {
    QUERIES_MAX = 32768,
    UNSENT_MAX = 16 << 20, /* to one node, before it gets no more */
    BUFFER_KEPT = 1 << 20,
    HOLDER_MS = 100, /* for an answer, before all members are asked */
    ANSWER_MS = 500,
    BYTES_PER_MS = 20 * 1000, /* extends both */
    VERDICT_MS = 200,         /* for the commands that wait */
    NODES_MAX = 2 * RING_OWNERS_MAX,
};

enum phase {
    ASK_HOLDER,
    ASK_ALL,
    ASK_ALL_AGAIN,
    HAS_FAILED,
    OFFER,
};

/* At most one for each key. */
struct query {
    struct hash_link link; /* must be first */
    struct lean_value value;
    enum phase phase;
    bool is_fill;
    uint64_t id; /* of this phase's questions */
    uint64_t lists;
    int64_t until_ms;
    uint16_t nodes[NODES_MAX];
    uint32_t node_count;
    uint32_t awaited;  /* bits for `nodes` */
    uint32_t doubtful; /* those that may have the value */
    uint32_t lacking;  /* those that have said otherwise in this phase */
};

static bool
is_reachable(struct lean *lean, uint16_t node)
{
    return node != lean->sets->self &&
           directory_peer(lean->sets, node)->is_reachable;
}

static bool
has_capacity(const struct lean *lean, uint16_t node)
{
    return rset_table_unsent(lean->sets->table, node) < UNSENT_MAX;
}

static void
send_message(struct lean *lean, uint16_t node,
             const struct lean_message *message)
{
    lean->message.used = 0;
    lean_message_write(message, &lean->message);
    carrier_send(lean->sets, node, buf_bytes(&lean->message));
    if (lean->message.room > BUFFER_KEPT) buf_deinit(&lean->message);
    guard_note_due(lean->sets);
}

/* ---- Queries ---- */

static struct query *
find_query(const struct lean *lean, struct value_id id)
{
    return (struct query *)hash_index_first(&lean->queries, id.hash);
}

static void
end_fill(struct lean *lean, struct query *query)
{
    if (!query->is_fill) return;
    query->is_fill = false;
    lean->fills--;
    lean->fill_bytes -= query->value.bytes;
}

static void
end_query(struct lean *lean, struct query *query)
{
    end_fill(lean, query);
    hash_index_remove(&lean->queries, &query->link);
    mem_free(query);
}

static void
add_node(const struct lean *lean, struct query *query, uint16_t node)
{
    const struct sets *sets = lean->sets;

    for (uint32_t i = 0; i < query->node_count; i++) {
        if (query->nodes[i] == node) return;
    }
    if (node != sets->self && !(sets->removed[node / 64] >> node % 64 & 1))
        query->nodes[query->node_count++] = node;
}

/* Return NULL if there are too many. */
static struct query *
new_query(struct lean *lean, const struct lean_value *value)
{
    struct query *query;

    if (lean->queries.count >= QUERIES_MAX) return NULL;
    query = mem_must_zero(sizeof(*query));
    query->value = *value;
    query->lists = lean_owner_lists(lean, value->id.slot);
    hash_index_add(&lean->queries, &query->link, value->id.hash);
    return query;
}

static void
ask(struct lean *lean, struct query *query, enum phase phase, uint32_t whom)
{
    const struct lean_message question = {
        .kind = phase == OFFER ? LEAN_OFFER : LEAN_GET,
        .value = query->value.id,
        .id = ++lean->last_id,
        .lists = query->lists,
    };

    query->phase = phase;
    query->id = question.id;
    query->awaited = query->lacking = 0;
    query->until_ms = lean->sets->time.now_ms +
                      (phase == ASK_HOLDER ? HOLDER_MS : ANSWER_MS) +
                      query->value.bytes / BYTES_PER_MS;
    for (uint32_t i = 0; i < query->node_count; i++) {
        uint16_t node = query->nodes[i];

        if (!(whom >> i & 1) || !is_reachable(lean, node) ||
            !has_capacity(lean, node))
            continue;
        query->awaited |= 1U << i;
        send_message(lean, node, &question);
    }
}

/* ---- Lost values ---- */

static void
delete_lost(struct lean *lean, struct value_id id)
{
    struct sets *sets = lean->sets;
    struct local_set *local = lean_settled_copy(lean, id.slot);
    bool is_deleted;

    if (local == NULL || !local_set_may_write(local)) return;
    durable_begin(sets);
    sets->changes.used = 0;
    wire_put_u8(&sets->changes, 0);
    store_lock(lean->store, id.slot);
    is_deleted = stubs_lose(lean->store, id) &&
                 changes_put_key(&sets->changes, lean->store, id.slot, id.hash);
    store_unlock(lean->store, id.slot);
    if (is_deleted)
        (void)local_set_append(local, NULL, bytes_of(NULL, 0),
                               buf_bytes(&sets->changes));
}

static void
report_lost(struct lean *lean, const struct query *query)
{
    const struct generation *present = &lean->sets->present;
    const struct lean_message report = {
        .kind = LEAN_LOST, .value = query->value.id, .lists = query->lists};
    uint16_t primary =
        present->views[present->table->of_slot[report.value.slot]].primary;

    lean->has_advanced |= query->is_fill;
    if (primary == lean->sets->self) {
        delete_lost(lean, report.value);
    } else if (primary != RING_NOBODY && has_capacity(lean, primary)) {
        send_message(lean, primary, &report);
    }
}

/* ---- Fetching ---- */

static void
take_value(struct lean *lean, struct value_id id, struct bytes bytes)
{
    struct query *query = find_query(lean, id);
    bool is_filled;

    durable_begin(lean->sets);
    store_lock(lean->store, id.slot);
    is_filled = stubs_fill(lean->store, id, bytes);
    store_unlock(lean->store, id.slot);
    if (!is_filled || query == NULL) return;
    lean->has_advanced |= query->is_fill;
    end_query(lean, query);
}

/* No slot may be locked. */
static void
end_phase(struct lean *lean, struct query *query)
{
    uint32_t all = (1U << query->node_count) - 1;
    struct value_id id = query->value.id;
    struct bytes bytes;

    if (query->phase != ASK_HOLDER) query->doubtful |= all & ~query->lacking;
    if (lean_retained_find(lean, id, &bytes)) {
        lean->has_advanced |= query->is_fill;
        end_query(lean, query);
        take_value(lean, id, bytes);
    } else if (query->phase < ASK_ALL_AGAIN) {
        ask(lean, query, query->phase + 1, all);
        if (query->awaited == 0) end_phase(lean, query);
    } else {
        if (query->lists != lean_owner_lists(lean, id.slot))
            query->doubtful = UINT32_MAX;
        if (query->doubtful == 0) report_lost(lean, query);
        end_fill(lean, query);
        query->phase = HAS_FAILED;
        query->awaited = 0;
        query->until_ms = lean->sets->time.now_ms + VERDICT_MS;
        if (query->doubtful == 0) end_query(lean, query);
    }
}

/* The members of the generation before keep their keys for a while. */
static void
add_members(struct lean *lean, struct query *query)
{
    const struct sets *sets = lean->sets;
    uint32_t slot = query->value.id.slot;
    const struct ring_set *set = ring_sets_of_slot(sets->present.table, slot);

    for (uint32_t i = 0; i < set->member_count; i++)
        add_node(lean, query, set->members[i]);
    if (sets->before.table == NULL) return;
    set = ring_sets_of_slot(sets->before.table, slot);
    for (uint32_t i = 0; i < set->member_count; i++) {
        if (is_reachable(lean, set->members[i]))
            add_node(lean, query, set->members[i]);
    }
}

/* Return the bit of the first reachable holder, or 0. */
static uint32_t
choose_holder(struct lean *lean, const struct query *query)
{
    struct ring_list list = lean_holders(lean, query->value.id.slot, false);
    uint32_t copies = query->value.copies;

    for (uint32_t rank = 0; rank < list.count && (rank < copies || copies == 0);
         rank++) {
        for (uint32_t i = 0; i < query->node_count; i++) {
            if (query->nodes[i] == list.owners[rank] &&
                is_reachable(lean, query->nodes[i]))
                return 1U << i;
        }
    }
    return 0;
}

/* If nobody can be asked, the next tick goes on. */
static struct query *
begin_fetch(struct lean *lean, const struct lean_value *value)
{
    struct query *query = find_query(lean, value->id);

    if (query != NULL && query->phase != OFFER &&
        query->value.id.stamp.bits == value->id.stamp.bits)
        return query;
    if (query != NULL) end_query(lean, query);
    query = new_query(lean, value);
    if (query == NULL) return NULL;
    add_members(lean, query);
    ask(lean, query, ASK_HOLDER, choose_holder(lean, query));
    if (query->awaited == 0) ask(lean, query, ASK_ALL, UINT32_MAX);
    return query;
}

enum lean_fetch
lean_exchange_fetch(struct lean *lean, const struct lean_value *value)
{
    const struct query *query = begin_fetch(lean, value);

    if (query != NULL && query->phase != HAS_FAILED)
        return query->phase == ASK_HOLDER && query->awaited != 0
                   ? LEAN_IS_COMING
                   : LEAN_IS_SOUGHT;
    if (query == NULL || query->doubtful == UINT32_MAX)
        return LEAN_IS_UNAVAILABLE;
    for (uint32_t i = 0; i < query->node_count; i++) {
        if ((query->doubtful >> i & 1) &&
            (ring_view_health(lean->view, query->nodes[i]) &
             (PEER_DOWN | PEER_REACHABLE)) != PEER_DOWN)
            return LEAN_IS_UNAVAILABLE;
    }
    return LEAN_IS_DOWN;
}

void
lean_exchange_fill(struct lean *lean, const struct lean_value *value)
{
    struct query *query = begin_fetch(lean, value);

    if (query == NULL || query->is_fill || query->phase == HAS_FAILED) return;
    query->is_fill = true;
    lean->fills++;
    lean->fill_bytes += query->value.bytes;
}

/* ---- Thinning ---- */

void
lean_exchange_offer(struct lean *lean, const struct lean_value *value)
{
    const struct ring_list lists[] = {lean_holders(lean, value->id.slot, false),
                                      lean_holders(lean, value->id.slot, true)};
    struct query *query;

    /* Half of the queries are left for fetches. */
    if (lean_age_ms(lean, value->id) < LEAN_AGE_MS ||
        lean->queries.count >= QUERIES_MAX / 2 ||
        find_query(lean, value->id) != NULL)
        return;
    for (uint32_t i = 0; i < ARRAY_LEN(lists); i++) {
        for (uint32_t k = 0; k < min_u64(lists[i].count, value->copies); k++) {
            if (!is_reachable(lean, lists[i].owners[k])) return;
        }
    }
    query = new_query(lean, value);
    for (uint32_t i = 0; i < ARRAY_LEN(lists); i++) {
        for (uint32_t k = 0; k < min_u64(lists[i].count, value->copies); k++)
            add_node(lean, query, lists[i].owners[k]);
    }
    ask(lean, query, OFFER, UINT32_MAX);
    if (query->node_count < value->copies ||
        query->awaited != (1U << query->node_count) - 1)
        end_query(lean, query);
}

/* A transaction reads its keys again when it commits. */
static void
end_offer(struct lean *lean, struct query *query)
{
    struct value_id id = query->value.id;

    if (query->doubtful == 0 &&
        query->lists == lean_owner_lists(lean, id.slot) &&
        lean_settled_copy(lean, id.slot) != NULL) {
        store_lock(lean->store, id.slot);
        if (!store_is_leased(lean->store, id.slot))
            (void)stubs_thin(lean->store, id);
        store_unlock(lean->store, id.slot);
    }
    end_query(lean, query);
}

/* ---- Messages ---- */

/* A member with another version may hold a write that this value must not
 * outlive as a deletion. */
static bool
is_sure_to_lack(const struct lean *lean, uint32_t slot, enum value_state state)
{
    const struct sets *sets = lean->sets;

    return state == VALUE_STUB ||
           ring_set_member_index(ring_sets_of_slot(sets->present.table, slot),
                                 sets->self) < 0 ||
           (state == VALUE_NO_KEY && lean_settled_copy(lean, slot) != NULL);
}

static void
answer_get(struct lean *lean, uint16_t node, struct lean_message message)
{
    uint32_t slot = message.value.slot;
    enum value_state state;

    if (!has_capacity(lean, node)) return;
    store_lock(lean->store, slot);
    state = stubs_find(lean->store, message.value, &message.bytes);
    if (state == VALUE_HERE ||
        lean_retained_find(lean, message.value, &message.bytes)) {
        message.kind = LEAN_VALUE;
    } else if (message.lists == lean_owner_lists(lean, slot) &&
               is_sure_to_lack(lean, slot, state)) {
        message.kind = LEAN_LACKING;
    } else {
        message.kind = LEAN_UNSURE;
    }
    send_message(lean, node, &message);
    store_unlock(lean->store, slot);
}

static void
answer_offer(struct lean *lean, uint16_t node, struct lean_message message)
{
    uint32_t slot = message.value.slot;
    bool is_kept = message.lists == lean_owner_lists(lean, slot) &&
                   lean_settled_copy(lean, slot) != NULL &&
                   atomic_load(&lean->view->is_lean) &&
                   lean_age_ms(lean, message.value) >= LEAN_AGE_MS;

    store_lock(lean->store, slot);
    is_kept &= stubs_find(lean->store, message.value, NULL) == VALUE_HERE;
    store_unlock(lean->store, slot);
    lean->has_vouched |= is_kept;
    message.kind = is_kept ? LEAN_KEPT : LEAN_UNSURE;
    if (has_capacity(lean, node)) send_message(lean, node, &message);
}

static void
take_answer(struct lean *lean, uint16_t node, const struct lean_message *answer)
{
    struct query *query = find_query(lean, answer->value);
    uint32_t bit = 0;

    if (query == NULL || query->id != answer->id) return;
    for (uint32_t i = 0; i < query->node_count; i++)
        bit |= (uint32_t)(query->nodes[i] == node) << i;
    if (!(query->awaited & bit)) return;
    query->awaited &= ~bit;
    if (answer->kind == LEAN_LACKING) query->lacking |= bit;
    if (query->phase == OFFER && answer->kind != LEAN_KEPT)
        query->doubtful |= bit;
    if (query->awaited != 0) return;
    if (query->phase == OFFER) {
        end_offer(lean, query);
    } else {
        end_phase(lean, query);
    }
}

bool
lean_exchange_receive(struct lean *lean, uint16_t node, struct bytes bytes)
{
    struct lean_message message;

    if (!lean_message_read(bytes, lean->view->slot_count, &message))
        return false;
    if (lean->sets->present.table == NULL) return true;
    switch (message.kind) {
    case LEAN_GET: answer_get(lean, node, message); break;
    case LEAN_OFFER: answer_offer(lean, node, message); break;
    case LEAN_LOST:
        if (message.lists == lean_owner_lists(lean, message.value.slot))
            delete_lost(lean, message.value);
        break;
    case LEAN_VALUE:
        take_value(lean, message.value, message.bytes);
        take_answer(lean, node, &message);
        break;
    case LEAN_KEPT:
    case LEAN_LACKING:
    case LEAN_UNSURE: take_answer(lean, node, &message); break;
    }
    return true;
}

void
lean_exchange_tick(struct lean *lean)
{
    struct buf links = {0};

    for (size_t i = lean_list_links(&lean->queries, &links); i-- > 0;) {
        struct query *query = lean_link_at(&links, i);
        bool is_late = lean->sets->time.now_ms >= query->until_ms;

        if (query->phase >= HAS_FAILED) {
            if (is_late) end_query(lean, query);
        } else if (is_late || query->awaited == 0) {
            end_phase(lean, query);
        }
    }
    buf_deinit(&links);
}

void
lean_exchange_deinit(struct lean *lean)
{
    struct buf links = {0};

    for (size_t i = lean_list_links(&lean->queries, &links); i-- > 0;)
        end_query(lean, lean_link_at(&links, i));
    buf_deinit(&links);
    buf_deinit(&lean->message);
}
