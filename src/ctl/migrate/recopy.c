#include "ctl/migrate/recopy.h"

#include "base/memory.h"
#include "ctl/wait.h"

#include <search.h>

enum {
    BYTES_MAX = 512 * 1024 * 1024,
    WANTED_MAX = 4096, /* more do not wait */
    REST_FACTOR = 4, /* the source rests this many times as long as it dumps */
};

struct recopy_entry {
    struct key_name key; /* first, for compare_keys() */
    TAILQ_ENTRY(recopy_entry) link;
    bool is_copied;
    struct source_span span;
    char name[];
};

static int
compare_keys(const void *left, const void *right)
{
    const struct key_name *a = left, *b = right;

    if (a->db != b->db) return a->db < b->db ? -1 : 1;
    if (a->name.size != b->name.size)
        return a->name.size < b->name.size ? -1 : 1;
    return a->name.size > 0 ? memcmp(a->name.data, b->name.data, a->name.size)
                            : 0;
}

void
recopy_init(struct recopy *recopy, struct source *source, struct pipeline *ring,
            struct key_report *skipped)
{
    *recopy = (struct recopy){.loader = {.ring = ring, .skipped = skipped},
                              .copier = {.source = source,
                                         .loader = &recopy->loader,
                                         .deletes = true}};
    TAILQ_INIT(&recopy->wanted);
    TAILQ_INIT(&recopy->copied);
}

void
recopy_deinit(struct recopy *recopy)
{
    TAILQ_CONCAT(&recopy->copied, &recopy->wanted, link);
    recopy_advance(recopy, INT64_MAX);
    loader_deinit(&recopy->loader);
}

/* ---- the table ---- */

static struct recopy_entry *
find(struct recopy *recopy, const struct key_name *key)
{
    struct recopy_entry **node = tfind(key, &recopy->tree, compare_keys);

    return node != NULL ? *node : NULL;
}

static struct recopy_entry *
insert(struct recopy *recopy, const struct key_name *key)
{
    struct recopy_entry *entry = mem_must_zero(sizeof(*entry) + key->name.size);
    void *node;

    if (key->name.size > 0) memcpy(entry->name, key->name.data, key->name.size);
    entry->key =
        (struct key_name){key->db, bytes_of(entry->name, key->name.size)};
    node = tsearch(entry, &recopy->tree, compare_keys);
    ASSERT(node != NULL);
    recopy->bytes += mem_room(entry);
    return entry;
}

void
recopy_want(struct recopy *recopy, const struct key_name *keys, uint32_t count)
{
    uint32_t i;

    for (i = 0; i < count; i++) {
        struct recopy_entry *entry = find(recopy, &keys[i]);

        if (entry != NULL && !entry->is_copied) continue;
        if (entry != NULL) {
            TAILQ_REMOVE(&recopy->copied, entry, link);
        } else {
            entry = insert(recopy, &keys[i]);
        }
        entry->is_copied = false;
        TAILQ_INSERT_TAIL(&recopy->wanted, entry, link);
        recopy->wanted_count++;
    }
}

bool
recopy_covers(struct recopy *recopy, const struct key_name *keys,
              uint32_t count)
{
    uint32_t listed = 0, copied = 0, i;

    for (i = 0; i < count; i++) {
        const struct recopy_entry *entry = find(recopy, &keys[i]);

        listed += entry != NULL;
        copied += entry != NULL && entry->is_copied &&
                  recopy->offset <= entry->span.first;
    }
    if (listed > 0 && copied < count) recopy_want(recopy, keys, count);
    return listed > 0;
}

void
recopy_spread(struct recopy *recopy, const struct key_name *keys,
              uint32_t count)
{
    if (count > 1) (void)recopy_covers(recopy, keys, count);
}

void
recopy_advance(struct recopy *recopy, int64_t offset)
{
    struct recopy_entry *entry = TAILQ_FIRST(&recopy->copied), *next;

    recopy->offset = offset;
    for (; entry != NULL && entry->span.last < offset; entry = next) {
        next = TAILQ_NEXT(entry, link);
        TAILQ_REMOVE(&recopy->copied, entry, link);
        (void)tdelete(entry, &recopy->tree, compare_keys);
        recopy->bytes -= mem_room(entry);
        mem_free(entry);
    }
}

void
recopy_want_all_again(struct recopy *recopy)
{
    while (!TAILQ_EMPTY(&recopy->copied))
        recopy_want(recopy, &TAILQ_FIRST(&recopy->copied)->key, 1);
}

/* ---- copying ---- */

static bool
copy_some(struct recopy *recopy, int64_t *source_ms)
{
    const struct recopy_entry *next = TAILQ_FIRST(&recopy->wanted);
    struct source_span spans[FETCH_KEYS_MAX];
    struct key_name keys[FETCH_KEYS_MAX];
    int64_t start_ms = wait_now_ms();
    uint32_t count = 0, i;

    for (; next != NULL && count < FETCH_KEYS_MAX;
         next = TAILQ_NEXT(next, link))
        keys[count++] = next->key;
    if (!copier_run(&recopy->copier, keys, count, spans)) return false;
    *source_ms += wait_now_ms() - start_ms;
    for (i = 0; i < count; i++) {
        struct recopy_entry *entry = TAILQ_FIRST(&recopy->wanted);

        TAILQ_REMOVE(&recopy->wanted, entry, link);
        TAILQ_INSERT_TAIL(&recopy->copied, entry, link);
        entry->is_copied = true;
        entry->span = spans[i];
        recopy->wanted_count--;
        recopy->total++;
    }
    return loader_flush(&recopy->loader);
}

bool
recopy_run(struct recopy *recopy)
{
    enum { REST_MAX_MS = 5000 };
    int64_t source_ms = 0;

    if (recopy->bytes > BYTES_MAX) {
        return failure_set(recopy->loader.ring->failure, CTL_TIMED_OUT,
                           "the ring has fallen too far behind the source");
    }
    if (recopy->wanted_count == 0 ||
        (recopy->wanted_count < WANTED_MAX && wait_now_ms() < recopy->due_ms))
        return true;
    while (recopy->wanted_count > 0) {
        if (!copy_some(recopy, &source_ms)) return false;
    }
    recopy->due_ms =
        wait_now_ms() +
        (int64_t)min_u64((uint64_t)source_ms * REST_FACTOR, REST_MAX_MS);
    return true;
}
