#include "node/services/sentinel/askers.h"

#include "base/hash.h"

static uint32_t
tag_of(uint64_t hash)
{
    return (uint32_t)(hash >> 32) | 1;
}

/* Return the place of the host, or else of the oldest entry. */
static uint32_t
find(const struct asker *set, uint64_t hash)
{
    uint32_t at = 0;

    while (at < ASKERS_WAYS - 1 && set[at].tag != tag_of(hash))
        at++;
    return at;
}

struct asker *
askers_add(struct askers *askers, struct bytes host)
{
    uint64_t hash = hash_plain(host);
    struct asker *set = askers->sets[hash % ASKERS_SETS];
    uint32_t at = find(set, hash);
    struct asker entry = {tag_of(hash), set[at].share_s};

    memmove(set + 1, set, at * sizeof(*set));
    set[0] = entry;
    return set;
}

bool
askers_has(const struct askers *askers, struct bytes host)
{
    uint64_t hash = hash_plain(host);
    const struct asker *set = askers->sets[hash % ASKERS_SETS];

    return set[find(set, hash)].tag == tag_of(hash);
}
