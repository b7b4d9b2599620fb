#include "node/services/settings/catalog_sync.h"

#include "base/memory.h"
#include "node/services/service/api.h"
#include "node/services/service/mail.h"
#include "node/services/settings/access.h"
#include "redis/command/acl/changes.h"
#include "redis/command/acl/requirepass.h"

#include <stdlib.h>
#include <string.h>

enum {
    COMPARE_MS = 1000,
    SAVE_RETRY_MS = 5000,
    REVIEW_MS = 1000,
    /* Lets a replacement publish its records before its predecessor's end. */
    ORPHAN_MS = 30 * 1000,
};

struct catalog_sync {
    struct catalog *catalog;
    struct lock save_lock;
    _Atomic uint64_t saved_generation;
    _Atomic bool is_complete; /* it was saved, or compared with a peer's */
    /* Worker 0. */
    uint64_t
        leftovers; /* a digest of the records that await review()'s change */
    int64_t leftovers_since_ms, next_review_ms;
    bool has_met[RING_NUMBERS]; /* since the peer became reachable */
    uint32_t next_peer;
    uint32_t asked_peer;    /* in the last comparison */
    uint64_t asked_version; /* this node's highest at that time */
    /* By node number: the peer's highest version in the last comparison. */
    uint64_t compared[RING_NUMBERS];
    bool is_crowded; /* see catalog_allow_trims() */
    int64_t next_compare_ms, next_save_ms;
};

static struct catalog_sync *
state_of(const struct node *node)
{
    return node_state(node, SERVICE_CATALOG);
}

struct catalog *
catalog_sync_init(struct node *node, struct bytes file)
{
    struct catalog_sync *sync = state_of(node);
    struct bytes records;

    sync->catalog = catalog_new();
    if (catalog_decode_file(file, &records))
        sync->is_complete = catalog_merge(sync->catalog, records);
    sync->saved_generation = catalog_generation(sync->catalog);
    return sync->catalog;
}

bool
catalog_sync_save(struct node *node)
{
    struct catalog_sync *sync = state_of(node);
    const struct node_effects *effects = node_effects(node);
    uint64_t generation = catalog_generation(sync->catalog);
    struct buf file = {0};
    bool is_saved = true;

    if (effects->save == NULL ||
        generation == atomic_load(&sync->saved_generation))
        return true;
    lock_take(&sync->save_lock);
    generation = catalog_generation(sync->catalog);
    if (generation != atomic_load(&sync->saved_generation)) {
        catalog_encode_file(sync->catalog, &file);
        is_saved =
            effects->save(effects->self, NODE_FILE_CATALOG, buf_bytes(&file));
        if (is_saved) atomic_store(&sync->saved_generation, generation);
    }
    lock_drop(&sync->save_lock);
    buf_deinit(&file);
    return is_saved;
}

void
catalog_sync_answer(struct worker *worker, enum peer_topic topic,
                    struct bytes question, struct buf *answer)
{
    struct catalog *catalog = node_catalog(worker_node(worker));
    struct wire_reader reader = wire_reader(question);
    uint64_t digest;

    if (topic == TOPIC_CATALOG_MERGE) {
        if (!catalog_merge(catalog, question)) return;
        access_follow_catalog(worker_node(worker), false);
        (void)catalog_sync_save(worker_node(worker));
        changes_find_rivals(worker_shared(worker), question, answer);
        return;
    }
    if (topic == TOPIC_CATALOG_REPEAT) {
        wire_put_u8(answer, catalog_repeat(catalog, question) &&
                                catalog_sync_save(worker_node(worker)));
        return;
    }
    digest = catalog_digest(catalog);
    if (wire_u64(&reader) == digest) return;
    wire_put_u64(answer, digest);
    catalog_encode(catalog, answer);
}

/* Commands compare catalogs too, but only the tick notes what it has asked. */
static void
note_compared(struct worker *worker, uint32_t from, struct bytes records)
{
    struct catalog_sync *sync = state_of(worker_node(worker));

    if (worker_index(worker) != 0 || from >= RING_NUMBERS) return;
    if (records.size > 0)
        sync->compared[from] = catalog_last_version_in(records);
    else if (from == sync->asked_peer)
        sync->compared[from] = sync->asked_version;
}

bool
catalog_sync_take(struct worker *worker, uint32_t from, enum peer_topic topic,
                  struct bytes answer, struct buf *records)
{
    struct catalog *catalog = node_catalog(worker_node(worker));
    struct wire_reader reader = wire_reader(answer);
    uint64_t digest = wire_u64(&reader);
    struct bytes theirs = wire_rest(&reader);
    bool is_merged;

    if (topic != TOPIC_CATALOG_COMPARE) return false;
    is_merged = !reader.is_bad && catalog_merge(catalog, theirs);
    if (is_merged ? theirs.size > 0 : answer.size == 0)
        note_compared(worker, from, is_merged ? theirs : answer);
    if (is_merged || answer.size == 0) {
        state_of(worker_node(worker))->is_complete = true;
        catalog_note_comparison(catalog);
    }
    access_follow_catalog(worker_node(worker), true);
    if (!is_merged) return false;
    (void)catalog_sync_save(worker_node(worker));
    if (catalog_digest(catalog) == digest) return false;
    catalog_encode(catalog, records);
    return true;
}

/* Return the next reachable peer, preferring one that has just become so. */
static uint16_t
choose_peer(struct worker *worker, bool is_due)
{
    struct catalog_sync *sync = state_of(worker_node(worker));
    uint32_t chosen = 0, next_peer = sync->next_peer, i;

    for (i = 0; i < worker_peer_count(worker); i++) {
        uint32_t place = (sync->next_peer + i) % worker_peer_count(worker);
        uint32_t number = worker_peer(worker, place).number;

        if (number == 0 || number == mail_own_node(worker)) continue;
        if (!(ring_view_health(ring_view(worker_ring(worker)), number) &
              PEER_REACHABLE)) {
            sync->has_met[number] = false;
        } else if (chosen == 0
                       ? is_due || !sync->has_met[number]
                       : sync->has_met[chosen] && !sync->has_met[number]) {
            chosen = number;
            next_peer = place + 1;
        }
    }
    sync->next_peer = next_peer;
    sync->has_met[chosen] = true;
    return (uint16_t)chosen;
}

uint16_t
catalog_sync_tick(struct worker *worker, struct buf *question)
{
    struct node *node = worker_node(worker);
    struct catalog_sync *sync = state_of(node);
    int64_t now_ms = worker_env(worker)->now_ms;
    uint16_t peer;

    if (now_ms >= sync->next_save_ms && !catalog_sync_save(node))
        sync->next_save_ms = now_ms + SAVE_RETRY_MS;
    if (worker_ring(worker) == NULL ||
        (!atomic_load(&node_shared(node)->users.is_awaited) &&
         (catalog_generation(sync->catalog) == 0 ||
          atomic_load(&node_shared(node)->is_loading))))
        return 0;
    peer = choose_peer(worker,
                       sync->is_crowded || now_ms >= sync->next_compare_ms);
    if (peer == 0) return 0;
    sync->next_compare_ms = now_ms + COMPARE_MS;
    sync->asked_peer = peer;
    sync->asked_version = catalog_last_version(sync->catalog);
    wire_put_u64(question, catalog_digest(sync->catalog));
    return peer;
}

/* ---- Tombstones ---- */

static int
ascending(const void *a, const void *b)
{
    uint64_t first = *(const uint64_t *)a, second = *(const uint64_t *)b;

    return (first > second) - (first < second);
}

/* This node has all its own records, so alone it purges freely. */
static void
allow_trims(struct worker *worker)
{
    struct catalog_sync *sync = state_of(worker_node(worker));
    struct ring *ring = worker_ring(worker);
    const uint64_t own = UINT64_MAX;
    struct member_view view;
    struct buf list = {0};
    uint64_t *versions;
    size_t count;

    buf_must_add(&list, &own, sizeof(own));
    if (ring != NULL) {
        lock_take(ring_lock(ring));
        for (uint32_t i = 0; members_at(ring_members(ring), i, &view); i++) {
            if (!view.is_self && view.number != 0 &&
                view.health != MEMBER_REMOVED)
                buf_must_add(&list, &sync->compared[view.number], sizeof(own));
        }
        lock_drop(ring_lock(ring));
    }
    versions = (void *)list.data;
    count = list.used / sizeof(own);
    qsort(versions, count, sizeof(own), ascending);
    sync->is_crowded = catalog_allow_trims(sync->catalog, versions[0],
                                           versions[(count - 1) / 2]);
    buf_deinit(&list);
}

/* ---- Records that nodes have brought or left ---- */

/* Return a digest of the kind's records that have no member, apart from those
 * that are encoded in `used`. Unless `change` is NULL, delete them there. */
static uint64_t
find_orphans(struct worker *worker, enum catalog_kind kind, struct bytes used,
             struct buf *change)
{
    struct catalog *catalog = node_catalog(worker_node(worker));
    struct ring *ring = worker_ring(worker);
    size_t count;
    struct catalog_record **records = catalog_list(catalog, kind, &count);
    uint64_t digest = 0;

    lock_take(ring_lock(ring));
    for (size_t i = 0; i < count; i++) {
        struct bytes name = records[i]->name;

        if (!catalog_sync_has_member(ring_members(ring), records[i]) &&
            (used.size == 0 ||
             memmem(used.data, used.size, name.data, name.size) == NULL)) {
            digest ^= records[i]->hash;
            if (change != NULL)
                catalog_delete(catalog, change, kind, name,
                               worker_env(worker)->wall_ms);
        }
        catalog_release(records[i]);
    }
    lock_drop(ring_lock(ring));
    mem_free(records);
    return digest;
}

/* Nodes without a password of their own may use that of a departed one. */
static uint64_t
find_all_orphans(struct worker *worker, struct buf *change)
{
    const struct bytes none = BYTES_LIT("");
    struct buf used = {0};
    uint64_t digest;

    requirepass_announce(worker_shared(worker), &used);
    digest =
        find_orphans(worker, CATALOG_NODE_PASSWORDS, buf_bytes(&used), change);
    digest ^= find_orphans(worker, CATALOG_USER_FILES, none, change);
    digest ^= find_orphans(worker, CATALOG_EVICTION_RULES, none, change);
    buf_deinit(&used);
    return digest;
}

/* Delete orphans and adopt demoted records, once they have long been so. */
static void
review(struct worker *worker)
{
    struct catalog_sync *sync = state_of(worker_node(worker));
    int64_t now_ms = worker_env(worker)->now_ms;
    struct buf change = {0};
    uint64_t leftovers;

    allow_trims(worker);
    if (worker_ring(worker) == NULL || now_ms < sync->next_review_ms ||
        atomic_load(&worker_shared(worker)->is_loading))
        return;
    sync->next_review_ms = now_ms + REVIEW_MS;
    if (sync->is_complete) catalog_put_adopted(sync->catalog, &change);
    leftovers = find_all_orphans(worker, NULL) + change.used;
    if (leftovers != sync->leftovers) sync->leftovers_since_ms = now_ms;
    sync->leftovers = leftovers;
    if (leftovers != 0 && now_ms - sync->leftovers_since_ms >= ORPHAN_MS) {
        (void)find_all_orphans(worker, &change);
        (void)catalog_merge(sync->catalog, buf_bytes(&change));
        access_follow_catalog(worker_node(worker), false);
    }
    buf_deinit(&change);
}

const struct service catalog_sync_service = {
    .id = SERVICE_CATALOG,
    .node_bytes = sizeof(struct catalog_sync),
    .tick = review,
};
