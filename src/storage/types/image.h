/*
 * image.h - a whole collection as bytes, for the log and the bus.
 *
 * The general form is a header and the operations (operation.h) that build the
 * collection. It can be written and read in pieces. The header is:
 *
 *     u8 flags | [u8 type] | u64 stamp | [u64 horizon] | [i64 expiry]
 *     | [u64 base | u64 unmarked | u64 floor | u64 newest mark | u64 digest]
 *
 *     flags  0x07 type_short_code(), 0x08 ignored, 0x10 has a horizon,
 *            0x20 has an expiry time, 0x40 has an overlay
 *
 * The inline form is the value of a small collection's object, which holds its
 * type, stamp and expiry time. It is read in place:
 *
 *     u8 flags (0x08, 0x10) | u8 count | [u64 horizon] | a leaf (leaf.h)
 */
#ifndef STORAGE_TYPES_IMAGE_H
#define STORAGE_TYPES_IMAGE_H

#include "bus/wire.h"
#include "storage/types/overlay.h"

void image_write_header(const struct collection *collection, struct buf *out);
/* Return overlay.unmarked from exactly those bytes, if they have an overlay. */
struct stamp image_header_unmarked(struct bytes header, struct stamp otherwise);
/* Initialise an empty collection from a header; change_set_run() fills it.
 * Return false if the header is malformed. `out` needs layout_deinit() in
 * either case. `summary` describes the complete collection. */
bool image_read_header(struct wire_reader *reader, struct pool *pool,
                       struct collection *out, struct summary *summary);
/* The type in a valid header. */
enum value_type image_type(struct bytes header);
/* Return true if a filled collection matches its header. */
bool image_is_complete(const struct collection *collection,
                       const struct summary *summary);

enum image_progress { IMAGE_MORE, IMAGE_DONE, IMAGE_NO_MEMORY };

/* Append operations until about `bytes` are written. *position starts at 0.
 * The collection must not change between calls, so pass a snapshot. */
enum image_progress image_write(const struct collection *collection,
                                uint64_t *position, size_t bytes,
                                struct buf *out);
/* Estimate the size of all operations. */
uint64_t image_bytes(const struct collection *collection);

enum { IMAGE_INLINE_LEAD_MAX = 10 };

bool image_fits_inline(const struct collection *collection);
/* Give the inline form in two parts. The first is written to `lead`. */
void image_inline(const struct collection *collection,
                  char lead[IMAGE_INLINE_LEAD_MAX], struct bytes parts[2]);
bool image_inline_ok(enum value_type type, struct bytes value);
/* Read a valid inline form into an empty collection without copying it. `leaf`
 * and `value` must stay until the collection is changed or released. */
void image_borrow(struct collection *collection, struct leaf *leaf,
                  struct bytes value);

#endif
