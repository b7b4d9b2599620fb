#include "storage/rdb/item.h"

enum { WORD_OVERHEAD = 4, RECORD_BYTES = 40 };

size_t
rdb_item_bytes(const struct rdb_item *item)
{
    size_t size = 0;
    uint32_t i;

    if (item->kind == RDB_STRING || item->kind == RDB_MODULE)
        return item->text.size;
    if (item->kind == RDB_ELEMENT)
        return item->element.name.size + item->element.value.size +
               2 * WORD_OVERHEAD;
    if (item->kind == RDB_MESSAGE)
        return RECORD_BYTES + item->message.producer.size +
               item->message.name.size;
    if (item->kind != RDB_ENTRY) return RECORD_BYTES;
    for (i = 0; i < item->entry.fields.count; i++)
        size += item->entry.fields.words[i].size + WORD_OVERHEAD;
    return size;
}
