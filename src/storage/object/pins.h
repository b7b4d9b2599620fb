/*
 * pins.h - keep large objects readable after their slot is unlocked.
 *
 * The pins are in a table by address, so an object needs no reference count.
 * Any thread may call these functions.
 */
#ifndef STORAGE_OBJECT_PINS_H
#define STORAGE_OBJECT_PINS_H

#include "base/lock.h"

enum { PINS_CHAINS = 512 };

struct pins {
    struct lock lock; /* taken last */
    struct pin *chains[PINS_CHAINS];
};

/* Pin a block of the general allocator. Pins of one block nest. */
void pins_add(struct pins *pins, const void *block);
void pins_remove(struct pins *pins, const void *block);
bool pins_has(struct pins *pins, const void *block);
/* If the block is pinned, have its last pins_remove() free it, and return true.
 */
bool pins_adopt(struct pins *pins, void *block);

/* Pin and adopt a new block, and offer it for an object of `size` bytes. */
void pins_offer(struct pins *pins, void *block, size_t size);
/* Return the block at this address if it is offered for that size, or NULL. */
void *pins_find_offer(struct pins *pins, uintptr_t address, size_t size);
/* Take an offered block over. It stays pinned. */
void pins_accept(struct pins *pins, const void *block);

#endif
