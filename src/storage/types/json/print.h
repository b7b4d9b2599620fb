/*
 * print.h - write JSON values as text.
 */
#ifndef STORAGE_TYPES_JSON_PRINT_H
#define STORAGE_TYPES_JSON_PRINT_H

#include "storage/types/json/doc.h"

/* Set `out` and `bytes_max`, and zero the rest for compact text. */
struct doc_printer {
    struct buf *out;
    size_t bytes_max; /* of `out` */
    struct bytes indent, newline, space;
    uint32_t depth;
    bool is_empty;   /* the open container has no child yet */
    bool has_failed; /* the text is too long, or memory ran out */
};

void doc_print(struct doc_printer *printer, const struct doc_value *value);

/* For containers that are in no document. Announce each child before printing
 * it; `name` is NULL in an array. */
void doc_print_open(struct doc_printer *printer, enum doc_kind kind);
void doc_print_child(struct doc_printer *printer, const struct bytes *name);
void doc_print_close(struct doc_printer *printer, enum doc_kind kind);

#endif
