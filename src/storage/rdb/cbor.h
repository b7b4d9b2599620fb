/*
 * cbor.h - convert the CBOR (RFC 8949) that Redis 8.8 stores for a JSON
 * document to text.
 */
#ifndef STORAGE_RDB_CBOR_H
#define STORAGE_RDB_CBOR_H

#include "base/buf.h"

/* Append the text. Return NULL, or why it cannot be converted. Strings are not
 * checked for valid UTF-8. */
const char *cbor_to_json(struct bytes cbor, struct buf *out);

#endif
