/*
 * Edits commit in reverse order. A move opens its source first, so its
 * destination is stored first, and a late failure cannot lose the element.
 */
#include "storage/txn/txn.h"

#include "base/memory.h"
#include "storage/store/collections/collection_edit.h"

struct txn_read {
    struct collection_view view;
    uint64_t hash;
};

enum {
    READS_KEPT = 64,    /* between commands */
    READS_SEARCHED = 64 /* the latest, for a key that is named twice */
};

static void
trim_reads(struct txn *txn, uint32_t kept)
{
    while (txn->read_room > kept)
        mem_free(txn->reads[--txn->read_room]);
}

void
txn_deinit(struct txn *txn)
{
    uint32_t i;

    for (i = 0; i < txn->edit_room; i++) {
        collection_edit_deinit(txn->edits[i]);
        mem_free(txn->edits[i]);
    }
    trim_reads(txn, 0);
    mem_free(txn->edits);
    mem_free(txn->reads);
    *txn = (struct txn){0};
}

struct collection *
txn_find(const struct txn *txn, const struct store_key *key)
{
    uint32_t i;

    for (i = 0; i < txn->edit_count; i++) {
        const struct collection_edit *edit = txn->edits[i];

        if (edit->kind != EDIT_REPLACE && edit->key.hash == key->hash &&
            bytes_equal(edit->key.name, key->name)) {
            return edit->view.collection;
        }
    }
    return NULL;
}

const struct collection *
txn_read(struct txn *txn, struct store *store, const struct store_key *key,
         const struct object *object, enum value_type type, int64_t wall_ms)
{
    struct collection *collection;
    struct txn_read *read;
    uint32_t i;

    for (i = txn->read_count; i > 0 && txn->read_count - i < READS_SEARCHED;
         i--) {
        read = txn->reads[i - 1];
        if (read->hash == key->hash && read->view.collection->type == type)
            return read->view.collection;
    }
    if (txn->read_count == txn->read_room) {
        txn->reads =
            mem_must_array(txn->reads, txn->read_room + 1, sizeof(void *));
        txn->reads[txn->read_room++] = mem_must(sizeof(*read));
    }
    txn->is_open = true;
    read = txn->reads[txn->read_count++];
    read->hash = key->hash;
    collection = object != NULL
                     ? collection_view_open(&read->view, store, object)
                     : collection_view_empty(&read->view, store, type);
    collection->now_ms = wall_ms;
    return collection;
}

struct collection_edit *
txn_add_edit(struct txn *txn)
{
    if (txn->edit_count == txn->edit_room) {
        txn->edits =
            mem_must_array(txn->edits, txn->edit_room + 1, sizeof(void *));
        txn->edits[txn->edit_room++] =
            mem_must_zero(sizeof(struct collection_edit));
    }
    txn->is_open = true;
    return txn->edits[txn->edit_count++];
}

bool
txn_commit(struct txn *txn, struct store *store)
{
    bool is_fine = true;
    uint32_t i;

    while (txn->read_count > 0)
        collection_view_close(&txn->reads[--txn->read_count]->view);
    trim_reads(txn, READS_KEPT);
    for (i = 0; i < txn->edit_count; i++)
        is_fine &= !txn->edits[i]->view.collection->has_failed;
    while (txn->edit_count > 0) {
        struct collection_edit *edit = txn->edits[--txn->edit_count];

        if (is_fine) {
            is_fine = collection_edit_commit(edit, store);
        } else {
            collection_edit_roll_back(edit, store);
        }
    }
    txn->is_open = false;
    return is_fine;
}
