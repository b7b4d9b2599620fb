#include "storage/store/rules.h"

#include "base/memory.h"
#include "storage/store/loss_context.h"
#include "storage/store/replicate.h"
#include "storage/store/store.h"

void
store_set_rules(struct store *store, const struct store_rules *rules)
{
    store_lock_all(store);
    store->rules = *rules;
    store_unlock_all(store);
}

void
store_set_listener(struct store *store, const struct store_listener *listener)
{
    store->listener = *listener;
    if (listener->lost != NULL && store->loss_contexts == NULL)
        store->loss_contexts =
            mem_must_zero(store->slot_count * sizeof(void *));
}

void
store_set_loss_context(struct store *store, uint32_t slot, void *context)
{
    if (store->loss_contexts != NULL) store->loss_contexts[slot] = context;
}

void *
store_loss_context(const struct store *store, uint32_t slot)
{
    return store->loss_contexts != NULL ? store->loss_contexts[slot] : NULL;
}

void
store_report_loss(const struct store *store, enum store_loss why,
                  const struct store_key *key)
{
    if (store->listener.lost != NULL)
        store->listener.lost(store->listener.self, why, key);
}

void
store_keep_siblings(struct store *store, bool keeps)
{
    atomic_store(&store->keeps_siblings, keeps);
}

bool
store_keeps_siblings(const struct store *store, const struct store_key *key)
{
    uint32_t rules = rules_for_key(store, key->name);

    if (UNLIKELY(rules & (STORE_RULE_LWW | STORE_RULE_SIBLINGS)))
        return rules & STORE_RULE_SIBLINGS;
    return atomic_load_explicit(&store->keeps_siblings, memory_order_relaxed);
}
