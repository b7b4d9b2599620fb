#include "ctl/migrate/differ.h"

#include "base/hash.h"
#include "ctl/migrate/digest.h"

#include <stdlib.h>

enum { RELATIVE_EXPIRY_TOLERANCE_MS = 2000 };

/* The digests of a batch on one server. */
struct side {
    struct fetch fetch;
    struct digest digests[FETCH_KEYS_MAX];
    bool is_discarded; /* and no item has followed */
};

static bool
digest_item(void *context, const struct rdb_item *item)
{
    struct side *side = context;
    struct digest *digest = &side->digests[side->fetch.index];

    if (item->kind == RDB_SKIPPED && side->is_discarded)
        digest->problem = "the source's value cannot be decoded";
    side->is_discarded = false;
    digest_add(digest, item);
    return true;
}

static void
discard_key(void *context)
{
    struct side *side = context;

    side->digests[side->fetch.index] = (struct digest){0};
    side->is_discarded = true;
}

static struct fetch *
begin_side(struct side *side, struct pipeline *server)
{
    *side = (struct side){.fetch = {.server = server,
                                    .visit = digest_item,
                                    .discard = discard_key,
                                    .context = side}};
    return &side->fetch;
}

/* Return NULL if the key is the same on both sides. */
static const char *
find_reason(const struct differ *differ, uint64_t db, const struct digest *ours,
            const struct digest *theirs)
{
    int64_t tolerance_ms =
        differ->source->has_exact_expiry ? 0 : RELATIVE_EXPIRY_TOLERANCE_MS;

    if (theirs->problem != NULL) return theirs->problem;
    if (!theirs->exists && !ours->exists) return NULL;
    if (!theirs->exists)
        return db < differ->source->pipeline.db_count
                   ? "only the ring has it"
                   : "the source has no such database";
    if (!ours->exists)
        return db < differ->ring->db_count ? "only the source has it"
                                           : "the ring has no such database";
    if (ours->type != theirs->type) return "the types differ";
    if (ours->sum != theirs->sum ||
        (differ->covers_deliveries && ours->deliveries != theirs->deliveries))
        return "the values differ";
    return llabs(ours->expire_ms - theirs->expire_ms) > tolerance_ms
               ? "the expiry times differ"
               : NULL;
}

static uint64_t
fingerprint(const struct differ *differ, const struct digest *digest)
{
    uint64_t hash = hash_mix(digest->sum + digest->exists, digest->deliveries);

    return differ->source->has_exact_expiry
               ? hash_mix(hash, (uint64_t)digest->expire_ms)
               : hash;
}

bool
differ_values(void *context, const struct key_name *keys, uint32_t count)
{
    struct differ *differ = context;
    struct side ours, theirs;
    struct fetch *copy = begin_side(&ours, differ->ring);
    uint32_t i;

    if (!(differ->target != NULL
              ? source_fetch(differ->target, copy, keys, count, NULL)
              : fetch_values(copy, keys, count)) ||
        !source_fetch(differ->source, begin_side(&theirs, NULL), keys, count,
                      NULL))
        return false;
    for (i = 0; i < count; i++) {
        const struct digest *digest = &theirs.digests[i];
        struct difference difference = {
            .key = keys[i],
            .index = i,
            .reason = find_reason(differ, keys[i].db, &ours.digests[i], digest),
            .is_unsupported =
                digest->problem != NULL || keys[i].db >= differ->ring->db_count,
            .fingerprint = fingerprint(differ, digest)};

        if (difference.reason != NULL)
            differ->report(differ->context, &difference);
    }
    return true;
}

bool
differ_extra_keys(void *context, const struct key_name *keys, uint32_t count)
{
    enum source_place places[FETCH_KEYS_MAX];
    struct key_name absent[FETCH_KEYS_MAX];
    struct differ *differ = context;
    uint32_t absent_count = 0, i;

    if (!source_locate(differ->source, keys, count, places)) return false;
    for (i = 0; i < count; i++) {
        differ->elsewhere += places[i] == SOURCE_ELSEWHERE;
        if (places[i] == SOURCE_ABSENT) absent[absent_count++] = keys[i];
    }
    return absent_count == 0 || differ_values(differ, absent, absent_count);
}
