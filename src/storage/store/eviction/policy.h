/*
 * policy.h - the eviction policy of each key.
 *
 * A key has the policy of its longest prefix with a rule, else that of its
 * database, else the default from store_limit(). No function takes a slot lock.
 */
#ifndef STORAGE_STORE_EVICTION_POLICY_H
#define STORAGE_STORE_EVICTION_POLICY_H

#include "storage/store/store.h"

enum { POLICY_PREFIX_BYTES_MAX = 64 };

struct policy_rule {
    bool is_set;
    bool is_from_file;
    uint8_t policy; /* enum store_policy */
};

struct policy_prefix {
    struct policy_rule rule;
    uint8_t size;
    char name[POLICY_PREFIX_BYTES_MAX];
};

/* One block of memory; NULL has no rules. Constant once a store has it. */
struct policy_rules {
    uint32_t count, prefix_count;
    bool is_first_byte[256]; /* of some prefix */
    struct policy_rule databases[STORE_DBS];
    struct policy_prefix prefixes[]; /* the longest first */
};

static inline bool
policy_is_volatile(uint32_t policy)
{
    return policy >= POLICY_VOLATILE_LRU && policy != POLICY_ALLKEYS_LRM;
}

/* Add or replace a rule. *rules may move. */
void policy_put_prefix(struct policy_rules **rules, struct bytes name,
                       struct policy_rule rule);
void policy_put_database(struct policy_rules **rules, uint32_t db,
                         struct policy_rule rule);
/* Return the rule of exactly this prefix or database. */
struct policy_rule policy_get_prefix(const struct policy_rules *rules,
                                     struct bytes name);
struct policy_rule policy_get_database(const struct policy_rules *rules,
                                       uint32_t db);
/* Equal for equal rules, wherever they were set; 0 without rules. */
uint32_t policy_digest(const struct policy_rules *rules);

/* Give the rules to the store. Return the previous ones or NULL, to be freed
 * once no other thread can be reading them. */
WARN_UNUSED struct policy_rules *policy_set_rules(struct store *store,
                                                  struct policy_rules *rules);
const struct policy_rules *policy_rules(const struct store *store);
void policy_set_default(struct store *store, enum store_policy policy);
/* Call before storing a hash that has an expiry only because all its fields do.
 * It has no TTL, so volatile policies must tell it from the keys that have. */
void policy_note_implied_expiry(struct store *store);

/* Return the policy that ranks the evictable keys, given this default. It is
 * allkeys-lru if their policies differ, and noeviction if there are none. */
enum store_policy policy_combined(const struct store *store,
                                  enum store_policy fallback);
enum store_policy policy_of(const struct store *store, uint32_t db,
                            struct bytes name);
bool policy_may_evict(const struct store *store, uint32_t db, struct bytes name,
                      bool has_expiry);
/* Return true if some key, or every key, could be evicted. */
bool policy_evicts_some(const struct store *store);
bool policy_evicts_all(const struct store *store);
/* Return true if every key of this database could be. */
bool policy_evicts_database(const struct store *store, uint32_t db);
/* Return true if some key without an expiry could be. */
bool policy_has_allkeys(const struct store *store);
/* Return true if some rule has an LRM policy. */
bool policy_has_lrm_rule(const struct store *store);
/* The slot's evicted-through, or STAMP_NEVER if the rules protect the key. */
struct stamp policy_evicted_through(const struct store *store,
                                    const struct store_key *key);

/* The size of the keys that rules or a volatile policy protect, as last
 * measured: in memory with their share of the index, and of their values on
 * disk. Both are 0 unless policy_is_selective(). */
uint64_t policy_protected_bytes(const struct store *store);
uint64_t policy_protected_disk_bytes(const struct store *store);
/* Return true if there are rules, or the default policy is a volatile one. */
bool policy_is_selective(const struct store *store);
/* The part of maxmemory that eviction cannot free: the keys that must stay,
 * and the server's own memory. It is 0 if every key can be evicted. */
uint64_t policy_unevictable_bytes(const struct store *store);

#endif
