/*
 * The oracles that look into the nodes: quiet, contents, limits.
 */
#include "sim/check.h"

#include "base/memory.h"
#include "cluster/member/layout.h"
#include "cluster/replication/host/lag.h"
#include "cluster/replication/host/sets.h"
#include "cluster/topology/plan.h"
#include "cluster/topology/topology.h"
#include "node/inside.h"
#include "sim/threads.h"
#include "storage/store/moving.h"
#include "storage/store/replicate.h"
#include "storage/types/image.h"
#include "support/record.h"

#include <stdio.h>

enum { ENTRIES = 256, SUMMARY_BYTES = 48, LAG_MS = 1000 };

/* ---- quiet ---- */

const char *
check_sets_unrest(struct sim *sim, uint32_t node)
{
    const struct layout *layout = members_layout(sim_members(sim, node));
    const struct sets *sets = sim_sets(sim, node);
    const struct sets_status *status = sets_status(sets);

    if (layout == NULL) return "has no layout";
    if (status->unsettled > 0) return "has unsettled slots";
    if (status->epoch != layout->sets->epoch || status->has_strays)
        return "is in a handover";
    for (uint32_t slot = 0; slot < layout->slot_count; slot++) {
        if (sets_primary(sets, slot) == RING_NOBODY) return "knows no primary";
    }
    return NULL;
}

/* What is not quiet about one node; NULL: nothing. */
static const char *
unrest(struct sim *sim, uint32_t node, uint32_t nodes, uint64_t *map_hash)
{
    struct members *members;
    struct ring_view *ring_view;
    const struct sets_status *status;
    struct member_view view;
    uint32_t i, up = 0;

    if (!sim_is_up(sim, node)) return "is down";
    if (sim_is_paused(sim, node)) return "is paused";
    members = sim_members(sim, node);
    ring_view = sim_ring_view(sim, node);
    if (members == NULL || ring_view == NULL) return "is not one of a ring";
    if (members_standing(members) == MEMBERS_LOADING) return "is loading";
    if (plan_is_drained(members, members_self_number(members)))
        return "has yet to finish leaving";
    for (i = 0; members_at(members, i, &view); i++) {
        if (view.health == MEMBER_REMOVED) continue;
        if (view.is_self && view.facts->phase != MEMBER_NORMAL)
            return "is not NORMAL";
        if (view.number == 0) return "sees a member without a number";
        if (!view.is_self && view.health != MEMBER_UP)
            return "sees a member that is not UP";
        if (sets_lag_ms(sim_sets(sim, node), view.number) > LAG_MS)
            return "leads a member that is behind";
        up++;
    }
    if (up != nodes) return "does not know all members";
    if (ring_view_map(ring_view) == NULL) return "has no map";
    if (*map_hash == 0) *map_hash = ring_map_hash(ring_view_map(ring_view));
    if (*map_hash != ring_map_hash(ring_view_map(ring_view)))
        return "has another map";
    if (topology_is_busy(sim_node(sim, node)->ring->topology) ||
        members_vote(members)->accepted != 0)
        return "sees a membership change in progress";
    if (store_placement(sim_store(sim, node)) != NULL &&
        key_rules_are_spreading(&store_placement(sim_store(sim, node))->rules))
        return "is ending a rule in slices";
    if (nodes == 1) return NULL;
    status = sets_status(sim_sets(sim, node));
    if (status->has_undelivered || status->hint_count > 0)
        return "has undelivered provisional writes";
    return check_sets_unrest(sim, node);
}

static bool
is_at_rest(struct sim *sim, uint32_t nodes, bool is_loaded, char why[120])
{
    uint64_t map_hash = 0;
    uint32_t i;

    for (i = 0; i < nodes; i++) {
        const char *what = unrest(sim, i, nodes, &map_hash);

        if (what == NULL && !is_loaded && nodes > 1 &&
            sets_status(sim_sets(sim, i))->backlog_bytes > 0)
            what = "has entries that a member lacks";
        if (what == NULL) continue;
        if (why != NULL) (void)snprintf(why, 120, "node %u %s", i, what);
        return false;
    }
    return true;
}

bool
check_is_quiet(struct sim *sim, uint32_t nodes, char why[120])
{
    return is_at_rest(sim, nodes, false, why);
}

bool
check_is_steady(struct sim *sim, uint32_t nodes, char why[120])
{
    return is_at_rest(sim, nodes, true, why);
}

/* ---- contents ---- */

/* Live records of a slot, one after the other, in the order of their hashes;
 * and where each begins. */
struct contents {
    struct buf bytes;
    struct {
        uint64_t hash;
        size_t at;
    } * rows; /* owned */
    uint32_t count, room;
};

static void
contents_deinit(struct contents *contents)
{
    buf_deinit(&contents->bytes);
    mem_free(contents->rows);
}

/* Owners need not agree on the form of a collection, so write the general one.
 */
static void
write_as_image(struct buf *out, struct record record)
{
    struct collection collection;
    struct buf image = {0};
    uint64_t position = 0;
    struct leaf leaf;

    layout_init(&collection, NULL, record_inline_type(&record));
    image_borrow(&collection, &leaf, record.value);
    collection.stamp = record.stamp;
    collection.expire_ms = record.expire_ms;
    image_write_header(&collection, &image);
    ASSERT(image_write(&collection, &position, SIZE_MAX, &image) == IMAGE_DONE);
    record.form = FORM_INDIRECT;
    record.is_raw = record.is_text = false;
    record.value = buf_bytes(&image);
    record_write(out, &record);
    buf_deinit(&image);
}

static void
add_record(struct contents *contents, uint64_t hash,
           const struct record *record)
{
    if (contents->count == contents->room) {
        contents->room = contents->room * 2 + 64;
        contents->rows = mem_must_array(contents->rows, contents->room,
                                        sizeof(*contents->rows));
    }
    contents->rows[contents->count].hash = hash;
    contents->rows[contents->count++].at = contents->bytes.used;
    if (record->form == FORM_INLINE) {
        write_as_image(&contents->bytes, *record);
    } else {
        record_write(&contents->bytes, record);
    }
}

/* Of the clock that is most ahead: where clocks differ, a value has expired
 * here and not there for so long. */
static int64_t
latest_wall_ms(struct sim *sim, uint32_t nodes)
{
    int64_t wall_ms = 0;
    uint32_t i;

    for (i = 0; i < nodes; i++)
        if (sim_wall_ms(sim, i) > wall_ms) wall_ms = sim_wall_ms(sim, i);
    return wall_ms;
}

/* A stub's value is with another node that has the same version. */
static void
complete(struct sim *sim, uint32_t nodes, uint32_t slot, uint64_t hash,
         struct record *record)
{
    uint32_t i;

    for (i = 0; i < nodes && record_is_stub(record); i++) {
        struct record whole;

        if (!store_record_of(sim_store(sim, i), slot, hash, sim_wall_ms(sim, i),
                             &whole) ||
            whole.kind != RECORD_VALUE || record_is_stub(&whole) ||
            whole.stamp.bits != record->stamp.bits) {
            continue;
        }
        record->form = whole.form;
        record->value = whole.value;
    }
}

struct elements_sum {
    uint64_t sum, rank;
    bool is_ordered;
};

static bool
sum_element(void *context, const struct element *element)
{
    struct elements_sum *sum = context;
    uint64_t hash =
        hash_mix(hash_plain(element->name), hash_plain(element->value));

    hash = hash_mix(hash, hash_plain(bytes_of(&element->score, 8)));
    hash = hash_mix(hash, (uint64_t)element->expire_ms);
    sum->sum += hash_mix(hash, sum->is_ordered ? sum->rank++ : 0);
    return true;
}

/* Owners may hold a collection in different forms, and their digests cover only
 * its version. Turn the record into a string that depends on all elements. */
static void
summarize(struct record *record, char text[SUMMARY_BYTES])
{
    struct elements_sum sum = {0};
    struct collection view;
    struct leaf leaf;

    if (record->source != NULL) {
        view = *record->source;
    } else {
        layout_init(&view, NULL, record_inline_type(record));
        image_borrow(&view, &leaf, record->value);
    }
    view.now_ms = 0;
    sum.is_ordered = view.type != TYPE_HASH && view.type != TYPE_SET;
    if (view.type == TYPE_BYTES) {
        sum.sum = hash_plain(collection_bytes(&view));
    } else {
        collection_walk(&view, 0, UINT64_MAX, false, sum_element, &sum);
    }
    (void)snprintf(text, SUMMARY_BYTES, "%u:%u:%llx", view.type,
                   view.elements.count,
                   (unsigned long long)(sum.sum ^ overlay_version(&view)));
    record->form = FORM_PLAIN;
    record->is_raw = record->is_text = record->is_header = false;
    record->source = NULL;
    record->value = bytes_str(text);
}

static void
read_contents(struct sim *sim, uint32_t node, uint32_t nodes, uint32_t slot,
              int64_t wall_ms, struct contents *contents)
{
    struct store *store = sim_store(sim, node);
    struct store_entry entries[ENTRIES];
    uint64_t from = 0;

    *contents = (struct contents){0};
    store_lock(store, slot);
    do {
        uint32_t count =
            store_entries(store, slot, from, ENTRIES, entries, &from);
        uint32_t i;

        for (i = 0; i < count; i++) {
            char summary[SUMMARY_BYTES];
            struct record record;

            if (entries[i].is_tombstone) continue;
            if (!store_record_of(store, slot, entries[i].hash,
                                 sim_wall_ms(sim, node), &record)) {
                continue;
            }
            if (record.has_expiry && record.expire_ms <= wall_ms) continue;
            complete(sim, nodes, slot, entries[i].hash, &record);
            if (record_is_collection(&record)) summarize(&record, summary);
            if (record.kind == RECORD_VALUE)
                add_record(contents, entries[i].hash, &record);
        }
    } while (from != 0);
    store_unlock(store, slot);
}

static struct bytes
row(const struct contents *contents, uint32_t at)
{
    size_t from = contents->rows[at].at;
    size_t to = at + 1 < contents->count ? contents->rows[at + 1].at
                                         : contents->bytes.used;

    return bytes_of(contents->bytes.data + from, to - from);
}

static void
describe(const struct contents *contents, uint64_t hash, char *out, size_t room)
{
    uint32_t i;

    for (i = 0; i < contents->count; i++) {
        struct wire_reader reader;
        struct record record;

        if (contents->rows[i].hash != hash) continue;
        reader = wire_reader(row(contents, i));
        if (!record_read(&reader, &record)) break;
        (void)snprintf(
            out, room, "%.*s=%.*s (type %u, stamp %llx, expiry %lld)",
            (int)min_u64(record.key.size, 12), record.key.data,
            record_is_plain_string(&record)
                ? (int)min_u64(record.value.size, 16)
                : 0,
            record.value.data, (unsigned)record.form,
            (unsigned long long)record.stamp.bits, (long long)record.expire_ms);
        return;
    }
    (void)snprintf(out, room, "nothing");
}

static void
compare(uint32_t slot, const uint32_t nodes[2], const struct contents *a,
        const struct contents *b, struct verdict *verdict)
{
    uint32_t i = 0, k = 0;

    while (i < a->count || k < b->count) {
        uint64_t left = i < a->count ? a->rows[i].hash : UINT64_MAX;
        uint64_t right = k < b->count ? b->rows[k].hash : UINT64_MAX;
        char here[120], there[120];

        if (left == right && i < a->count && k < b->count &&
            bytes_equal(row(a, i), row(b, k))) {
            i++;
            k++;
            continue;
        }
        describe(a, left < right ? left : right, here, sizeof(here));
        describe(b, left < right ? left : right, there, sizeof(there));
        verdict_add(verdict, "slot %u: node %u has %s, node %u has %s", slot,
                    nodes[0], here, nodes[1], there);
        return;
    }
}

static uint32_t
node_of(struct sim *sim, uint32_t nodes, uint32_t number)
{
    uint32_t i;

    for (i = 0; i < nodes; i++) {
        if (members_self_number(sim_members(sim, i)) == number) return i;
    }
    return UINT32_MAX;
}

static void
compare_slot(struct sim *sim, uint32_t nodes, uint32_t slot,
             struct verdict *verdict)
{
    const struct ring_list *list =
        ring_map_list(ring_view_map(sim_ring_view(sim, 0)), slot);
    int64_t wall_ms = latest_wall_ms(sim, nodes);
    struct contents first, other;
    uint32_t pair[2], i;

    if (list->count == 0) return;
    pair[0] = node_of(sim, nodes, list->owners[0]);
    if (pair[0] == UINT32_MAX) return;
    read_contents(sim, pair[0], nodes, slot, wall_ms, &first);
    for (i = 1; i < list->count; i++) {
        pair[1] = node_of(sim, nodes, list->owners[i]);
        if (pair[1] == UINT32_MAX) continue;
        read_contents(sim, pair[1], nodes, slot, wall_ms, &other);
        compare(slot, pair, &first, &other, verdict);
        contents_deinit(&other);
    }
    contents_deinit(&first);
}

void
check_contents(struct sim *sim, uint32_t nodes, struct verdict *verdict)
{
    uint32_t slot, i;

    if (ring_view_map(sim_ring_view(sim, 0)) == NULL) return;
    for (slot = 0; slot < store_slot_count(sim_store(sim, 0)); slot++)
        compare_slot(sim, nodes, slot, verdict);
    for (i = 0; i < nodes; i++) {
        sim_finish_turns(sim, i);
        if (!store_ok(sim_store(sim, i)))
            verdict_add(verdict, "node %u: the store is damaged", i);
        if (sets_status(sim_sets(sim, i))->diverged > 0)
            verdict_add(verdict, "node %u: a copy has diverged", i);
    }
}

void
check_limits(struct sim *sim, struct verdict *verdict)
{
    if (sim_unsent_most(sim) > LINK_OUT_HARD) {
        verdict_add(verdict, "a link had %zu bytes unsent",
                    sim_unsent_most(sim));
    }
}
