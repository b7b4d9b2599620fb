#include "ctl/migrate/copier.h"

enum progress { UNTOUCHED, PARTIAL, COMPLETE }; /* of a key in the ring */

struct batch {
    const struct copier *copier;
    struct fetch fetch;
    enum progress progress[FETCH_KEYS_MAX];
    bool is_open; /* between KEY and KEY_END */
};

static bool
load_item(void *context, const struct rdb_item *item)
{
    struct batch *batch = context;
    const struct copier *copier = batch->copier;
    struct loader *loader = copier->loader;

    if ((copier->observe != NULL && !copier->observe(copier->context, item)) ||
        !loader_add(loader, item))
        return false;
    if (item->kind == RDB_KEY) batch->is_open = true;
    if (item->kind != RDB_KEY_END) return true;
    batch->is_open = false;
    if (loader->piece_count > 0 || loader->is_refused)
        batch->progress[batch->fetch.index] = COMPLETE;
    return true;
}

static void
discard_key(void *context)
{
    struct batch *batch = context;
    struct loader *loader = batch->copier->loader;

    if (!batch->is_open) return;
    batch->is_open = false;
    if (!loader->is_ignored) loader->tally.keys[loader->key.type]--;
    if (loader->piece_count > 0) batch->progress[batch->fetch.index] = PARTIAL;
}

bool
copier_run(const struct copier *copier, const struct key_name *keys,
           uint32_t count, struct source_span *spans)
{
    struct batch batch = {.copier = copier,
                          .fetch = {.visit = load_item,
                                    .discard = discard_key,
                                    .context = &batch}};
    uint32_t i;

    if (!source_fetch(copier->source, &batch.fetch, keys, count, spans))
        return false;
    for (i = 0; i < count; i++) {
        if (batch.progress[i] == PARTIAL ||
            (batch.progress[i] == UNTOUCHED && copier->deletes))
            loader_delete(copier->loader, keys[i]);
    }
    return true;
}
