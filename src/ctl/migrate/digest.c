#include "ctl/migrate/digest.h"

#include "base/hash.h"
#include "ctl/wait.h"
#include "storage/rdb/module.h"
#include "storage/types/hll.h"
#include "storage/types/layout.h"

/* A HyperLogLog's encoding and cached count can differ for equal registers. */
static uint64_t
hash_string(struct bytes text)
{
    uint8_t registers[HLL_REGISTERS];

    if (!hll_is_sketch(text)) return hash_plain(text);
    memset(registers, 0, sizeof(registers));
    return hash_plain(hll_merge(registers, text)
                          ? bytes_of(registers, sizeof(registers))
                          : text);
}

/* Servers differ in how they write a document's numbers and escapes. */
static uint64_t
hash_module(enum value_type type, struct bytes text)
{
    struct collection collection;
    struct buf normal = {0};
    struct pool pool;
    const char *error;
    uint64_t hash;

    pool_init(&pool, NULL);
    layout_init(&collection, &pool, type);
    if (module_import(&collection, text, &error) &&
        module_export(&collection, &normal))
        text = buf_bytes(&normal);
    hash = hash_plain(text);
    buf_deinit(&normal);
    layout_deinit(&collection);
    (void)tree_sweep(&pool, UINT32_MAX);
    pool_deinit(&pool);
    return hash;
}

static uint64_t
hash_element(struct digest *digest, const struct element *element)
{
    double score = element->score == 0 ? 0 : element->score;
    uint64_t hash =
        hash_mix(hash_plain(element->name), hash_plain(element->value));

    if (element->expire_ms != 0 && element->expire_ms < wait_wall_ms())
        return 0;
    hash = hash_mix(hash, hash_plain(bytes_of(&score, sizeof(score))));
    return hash_mix(hash, digest->type == TYPE_LIST
                              ? digest->rank++
                              : (uint64_t)element->expire_ms);
}

static uint64_t
hash_id(uint64_t hash, struct stream_id id)
{
    return hash_mix(hash_mix(hash, id.ms), id.seq);
}

static uint64_t
hash_entry(const struct rdb_entry *entry)
{
    uint64_t hash = hash_id(RDB_ENTRY, entry->id);
    uint32_t i;

    for (i = 0; i < entry->fields.count; i++)
        hash = hash_mix(hash, hash_plain(entry->fields.words[i]));
    return hash;
}

/* Redis does not replicate a stream's statistics exactly, so they are left out.
 */
void
digest_add(struct digest *digest, const struct rdb_item *item)
{
    switch (item->kind) {
    case RDB_KEY:
        *digest = (struct digest){.exists = true,
                                  .type = item->key.type,
                                  .expire_ms = item->key.expire_ms};
        break;
    case RDB_STRING: digest->sum = hash_string(item->text); break;
    case RDB_MODULE: digest->sum = hash_module(digest->type, item->text); break;
    case RDB_ELEMENT:
        digest->sum += hash_element(digest, &item->element);
        break;
    case RDB_ENTRY: digest->sum += hash_entry(&item->entry); break;
    case RDB_STREAM:
        digest->sum += hash_id(RDB_STREAM, item->stream.last_id);
        break;
    case RDB_GROUP:
        digest->group = hash_plain(item->group.name);
        digest->sum += hash_id(digest->group, item->group.last_id);
        break;
    case RDB_CONSUMER:
        digest->consumer =
            hash_mix(digest->group, hash_plain(item->consumer.name));
        /* The empty name also stands for entries that XNACK released. */
        if (item->consumer.name.size > 0)
            digest->deliveries += digest->consumer;
        break;
    case RDB_PENDING:
        digest->sum += hash_id(digest->consumer, item->pending.id);
        digest->deliveries +=
            hash_id(hash_mix((uint64_t)item->pending.delivery_count,
                             (uint64_t)item->pending.delivery_ms),
                    item->pending.id);
        break;
    case RDB_SKIPPED:
        if (digest->problem == NULL)
            digest->problem = "Kula does not have its type";
        break;
    case RDB_MESSAGE: /* each server expires them by itself */
    case RDB_PRODUCERS:
    case RDB_KEY_END:
    case RDB_LIBRARY:
    case RDB_AUX: break;
    }
}
