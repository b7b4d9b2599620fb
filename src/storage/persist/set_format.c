#include "storage/persist/set_format.h"

#include "bus/wire.h"
#include "storage/persist/journal_format.h"

enum { HAS_RECORD = 1, LEAD_MOST = 8 + 26 };

struct log_frame
set_format_write(struct buf *rows, const struct set_record *record)
{
    size_t at;

    buf_must_reserve(rows, LEAD_MOST + record->data.size);
    wire_put_u16(rows, LOG_ANY_SLOT);
    wire_put_u8(rows, (uint8_t)record->kind);
    wire_put_u8(rows, 0);
    wire_put_u32(rows, 0);
    at = rows->used;
    wire_put_u64(rows, record->set);
    wire_put_u64(rows, record->position.tenure);
    wire_put_varint(rows, record->position.index);
    wire_put_raw(rows, record->data);
    bytes_put_little(rows->data + at - 4, rows->used - at, 4);
    return (struct log_frame){.slot = LOG_ANY_SLOT,
                              .kind = JOURNAL_GROUP,
                              .flags = HAS_RECORD,
                              .payload = buf_bytes(rows)};
}

bool
set_format_has_record(const struct log_frame *frame)
{
    return frame->kind == JOURNAL_GROUP && (frame->flags & HAS_RECORD);
}

bool
set_format_read(const struct log_frame *frame, struct set_record *record)
{
    struct journal_reader rows = {frame->payload};
    struct log_frame row;

    while (journal_next(&rows, &row)) {
        if (rows.rest.size == 0) return set_format_read_row(&row, record);
    }
    return false;
}

bool
set_format_read_row(const struct log_frame *row, struct set_record *record)
{
    struct wire_reader reader = wire_reader(row->payload);

    if (row->slot != LOG_ANY_SLOT || row->kind < SET_RECORD_ENTRY ||
        row->kind > SET_RECORD_FORGET)
        return false;
    record->kind = (enum set_record_kind)row->kind;
    record->set = wire_u64(&reader);
    record->position.tenure = wire_u64(&reader);
    record->position.index = wire_varint(&reader);
    record->data = wire_rest(&reader);
    return !reader.is_bad;
}
