/*
 * A few keys are searched in order. More get an open-addressed index of twice
 * their capacity.
 */
#include "storage/txn/key_set.h"

#include "base/memory.h"

enum { FEW_KEYS = 32, BLOCK_BYTES = 2048, KEYS_MAX = 1 << 28 };

struct name_block {
    struct name_block *next;
    size_t used, room;
    char data[];
};

void
key_set_deinit(struct key_set *set)
{
    while (set->names != NULL) {
        struct name_block *next = set->names->next;

        mem_free(set->names);
        set->names = next;
    }
    mem_free(set->keys);
    mem_free(set->index);
    *set = (struct key_set){0};
}

void
key_set_clear(struct key_set *set)
{
    if (set->count == 0) return;
    if (set->index != NULL || set->names->next != NULL ||
        set->names->room > BLOCK_BYTES) {
        key_set_deinit(set);
    } else {
        set->count = 0;
        set->names->used = 0;
    }
}

static bool
is_same(const struct store_key *a, const struct store_key *b)
{
    return a->hash == b->hash && a->db == b->db &&
           bytes_equal(a->name, b->name);
}

/* Return the key's cell of the index, or the free one where it belongs. */
static uint32_t *
cell_of(const struct key_set *set, const struct store_key *key)
{
    uint32_t mask = 2 * set->room - 1, at = (uint32_t)key->hash & mask;

    while (set->index[at] != 0 && !is_same(&set->keys[set->index[at] - 1], key))
        at = (at + 1) & mask;
    return &set->index[at];
}

uint32_t
key_set_find(const struct key_set *set, const struct store_key *key)
{
    uint32_t i;

    if (set->index != NULL) return *cell_of(set, key) - 1;
    for (i = 0; i < set->count; i++) {
        if (is_same(&set->keys[i], key)) return i;
    }
    return KEY_SET_NONE;
}

static bool
grow(struct key_set *set, uint32_t room)
{
    size_t index_bytes = 2 * (size_t)room * sizeof(*set->index);
    struct store_key *keys =
        room <= KEYS_MAX ? mem_try_resize(set->keys, room * sizeof(*keys))
                         : NULL;
    uint32_t *index = NULL;

    if (keys == NULL) return false;
    set->keys = keys;
    if (room > FEW_KEYS && (index = mem_try(index_bytes)) == NULL) return false;
    mem_free(set->index);
    set->index = index;
    set->room = room;
    if (index == NULL) return true;
    memset(index, 0, index_bytes);
    for (uint32_t i = 0; i < set->count; i++)
        *cell_of(set, &keys[i]) = i + 1;
    return true;
}

static char *
allocate_name(struct key_set *set, size_t size)
{
    struct name_block *block = set->names;

    if (block == NULL || block->room - block->used < size) {
        size_t room = max_u64(size, BLOCK_BYTES);

        block = mem_try(sizeof(*block) + room);
        if (block == NULL) return NULL;
        *block = (struct name_block){.next = set->names, .room = room};
        set->names = block;
    }
    block->used += size;
    return block->data + block->used - size;
}

static struct store_key *
put(struct key_set *set, const struct store_key *key)
{
    if (set->index != NULL) *cell_of(set, key) = set->count + 1;
    set->keys[set->count] = *key;
    return &set->keys[set->count++];
}

uint32_t
key_set_add(struct key_set *set, const struct store_key *key)
{
    uint32_t at = key_set_find(set, key);
    char *name;

    if (at != KEY_SET_NONE) return at;
    if (set->count == set->room &&
        !grow(set, set->room > 0 ? 2 * set->room : FEW_KEYS))
        return KEY_SET_NONE;
    name = allocate_name(set, key->name.size);
    if (name == NULL) return KEY_SET_NONE;
    if (key->name.size > 0) memcpy(name, key->name.data, key->name.size);
    put(set, key)->name.data = name;
    return set->count - 1;
}

bool
key_set_borrow(struct key_set *set, const struct store_key *keys,
               uint32_t count)
{
    uint32_t room = 1;

    while (room < count && room <= KEYS_MAX)
        room *= 2;
    if (!grow(set, room)) return false;
    for (uint32_t i = 0; i < count; i++) {
        if (key_set_find(set, &keys[i]) == KEY_SET_NONE)
            (void)put(set, &keys[i]);
    }
    return true;
}
