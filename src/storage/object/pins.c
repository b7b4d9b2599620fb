#include "storage/object/pins.h"

#include "base/hash.h"
#include "base/memory.h"

struct pin {
    struct pin *next;
    const void *block;
    void *adopted;       /* the block, while no key has it */
    size_t offered_size; /* 0: it is not offered */
    uint64_t count;
};

/* Take the lock. Return the link to the block's pin, or the end of its chain.
 */
static struct pin **
lock_and_find(struct pins *pins, const void *block)
{
    struct pin **at =
        &pins->chains[hash_mix((uintptr_t)block, 1) % PINS_CHAINS];

    lock_take(&pins->lock);
    while (*at != NULL && (*at)->block != block)
        at = &(*at)->next;
    return at;
}

void
pins_add(struct pins *pins, const void *block)
{
    struct pin **at = lock_and_find(pins, block);

    if (*at == NULL) {
        *at = mem_must(sizeof(**at));
        **at = (struct pin){.block = block};
    }
    (*at)->count++;
    lock_drop(&pins->lock);
}

void
pins_remove(struct pins *pins, const void *block)
{
    struct pin **at = lock_and_find(pins, block), *pin = *at;
    bool is_last;

    ASSERT(pin != NULL);
    is_last = --pin->count == 0;
    if (is_last) *at = pin->next;
    lock_drop(&pins->lock);
    if (!is_last) return;
    mem_free(pin->adopted);
    mem_free(pin);
}

bool
pins_has(struct pins *pins, const void *block)
{
    bool is_pinned = *lock_and_find(pins, block) != NULL;

    lock_drop(&pins->lock);
    return is_pinned;
}

bool
pins_adopt(struct pins *pins, void *block)
{
    struct pin *pin = *lock_and_find(pins, block);
    bool is_pinned = pin != NULL;

    if (is_pinned) pin->adopted = block;
    lock_drop(&pins->lock);
    return is_pinned;
}

void
pins_offer(struct pins *pins, void *block, size_t size)
{
    struct pin **at = lock_and_find(pins, block);

    ASSERT(*at == NULL);
    *at = mem_must(sizeof(**at));
    **at = (struct pin){
        .block = block, .adopted = block, .offered_size = size, .count = 1};
    lock_drop(&pins->lock);
}

void *
pins_find_offer(struct pins *pins, uintptr_t address, size_t size)
{
    const struct pin *pin = *lock_and_find(pins, (const void *)address);
    void *block =
        pin != NULL && pin->offered_size == size ? pin->adopted : NULL;

    lock_drop(&pins->lock);
    return block;
}

void
pins_accept(struct pins *pins, const void *block)
{
    struct pin *pin = *lock_and_find(pins, block);

    ASSERT(pin != NULL && pin->offered_size > 0);
    pin->offered_size = 0;
    pin->adopted = NULL;
    lock_drop(&pins->lock);
}
