#include "base/hash_index.h"

#include "base/memory.h"

enum { BUCKETS_MIN = 16 };

static struct hash_link **
bucket_of(const struct hash_index *index, uint64_t hash)
{
    return &index->buckets[hash & (index->bucket_count - 1)];
}

static void
push(struct hash_index *index, struct hash_link *link)
{
    struct hash_link **bucket = bucket_of(index, link->hash);

    link->next = *bucket;
    *bucket = link;
}

static void
resize(struct hash_index *index, size_t bucket_count)
{
    struct hash_index old = *index;
    size_t i;

    index->buckets = mem_must_zero(bucket_count * sizeof(struct hash_link *));
    index->bucket_count = bucket_count;
    for (i = 0; i < old.bucket_count; i++) {
        struct hash_link *link, *next;

        for (link = old.buckets[i]; link != NULL; link = next) {
            next = link->next;
            push(index, link);
        }
    }
    mem_free(old.buckets);
}

void
hash_index_add(struct hash_index *index, struct hash_link *link, uint64_t hash)
{
    if (index->count == index->bucket_count)
        resize(index, max_u64(2 * index->count, BUCKETS_MIN));
    link->hash = hash;
    push(index, link);
    index->count++;
}

void
hash_index_remove(struct hash_index *index, const struct hash_link *link)
{
    struct hash_link **at = bucket_of(index, link->hash);

    while (*at != link)
        at = &(*at)->next;
    *at = link->next;
    if (--index->count == 0) {
        mem_free(index->buckets);
        *index = (struct hash_index){0};
    }
}

static struct hash_link *
find_from(struct hash_link *link, uint64_t hash)
{
    while (link != NULL && link->hash != hash)
        link = link->next;
    return link;
}

struct hash_link *
hash_index_first(const struct hash_index *index, uint64_t hash)
{
    return index->count > 0 ? find_from(*bucket_of(index, hash), hash) : NULL;
}

struct hash_link *
hash_index_next(const struct hash_link *link)
{
    return find_from(link->next, link->hash);
}
