#include "node/settings/catalog_sync.h"

#include "node/inside.h"

enum { COMPARE_MS = 1000, SAVE_RETRY_MS = 5000 };

void
catalog_sync_init(struct catalog_sync *sync, struct bytes file)
{
    struct bytes records;

    sync->catalog = catalog_new();
    if (catalog_decode_file(file, &records))
        (void)catalog_merge(sync->catalog, records);
    sync->saved_generation = catalog_generation(sync->catalog);
}

bool
catalog_sync_save(struct node *node)
{
    struct catalog_sync *sync = &node->catalog;
    const struct node_effects *effects = &node->effects;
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
    struct catalog *catalog = worker->node->catalog.catalog;
    struct wire_reader reader = wire_reader(question);
    uint64_t digest;

    if (topic == TOPIC_CATALOG_MERGE) {
        if (!catalog_merge(catalog, question)) return;
        access_follow_catalog(worker->node, false);
        (void)catalog_sync_save(worker->node);
        return;
    }
    digest = catalog_digest(catalog);
    if (wire_u64(&reader) == digest) return;
    wire_put_u64(answer, digest);
    catalog_encode(catalog, answer);
}

bool
catalog_sync_take(struct worker *worker, enum peer_topic topic,
                  struct bytes answer, struct buf *records)
{
    struct catalog *catalog = worker->node->catalog.catalog;
    struct wire_reader reader = wire_reader(answer);
    uint64_t digest = wire_u64(&reader);
    bool is_merged;

    if (topic != TOPIC_CATALOG_COMPARE) return false;
    is_merged = !reader.is_bad && catalog_merge(catalog, wire_rest(&reader));
    access_follow_catalog(worker->node, true);
    if (!is_merged) return false;
    (void)catalog_sync_save(worker->node);
    if (catalog_digest(catalog) == digest) return false;
    catalog_encode(catalog, records);
    return true;
}

/* Return the next reachable peer, preferring one that has just become so. */
static uint16_t
choose_peer(struct worker *worker, bool is_due)
{
    struct catalog_sync *sync = &worker->node->catalog;
    const struct bus *bus = worker->bus;
    uint32_t chosen = 0, next_peer = sync->next_peer, i;

    for (i = 0; i < bus->peer_count; i++) {
        uint32_t place = (sync->next_peer + i) % bus->peer_count;
        uint32_t number = bus->peers[place]->number;

        if (number == 0 || number == mail_own_node(worker)) continue;
        if (!(ring_view_health(worker->node->ring->view, number) &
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
    struct node *node = worker->node;
    struct catalog_sync *sync = &node->catalog;
    int64_t now_ms = worker->env->now_ms;
    uint16_t peer;

    if (now_ms >= sync->next_save_ms && !catalog_sync_save(node))
        sync->next_save_ms = now_ms + SAVE_RETRY_MS;
    if (worker->bus == NULL || (!atomic_load(&node->shared.users.is_awaited) &&
                                (catalog_generation(sync->catalog) == 0 ||
                                 atomic_load(&node->shared.is_loading))))
        return 0;
    peer = choose_peer(worker, now_ms >= sync->next_compare_ms);
    if (peer == 0) return 0;
    sync->next_compare_ms = now_ms + COMPARE_MS;
    wire_put_u64(question, catalog_digest(sync->catalog));
    return peer;
}
