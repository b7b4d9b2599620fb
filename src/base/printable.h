/*
 * printable.h - show users' names and other outside text to an operator.
 *
 * Printable UTF-8 stays as it is. Every other byte becomes \xNN, so that it can
 * neither control a terminal nor make two names look alike.
 */
#ifndef BASE_PRINTABLE_H
#define BASE_PRINTABLE_H

#include "base/buf.h"

/* Append a name. A backslash or double quote in it gets a backslash, so the
 * result is unambiguous, also between quotes. */
void printable_add_name(struct buf *out, struct bytes name);
/* Copy as many whole characters as fit, and a zero byte. Backslashes and quotes
 * stay, so the text may contain names that are escaped already. */
void printable_copy(char *out, size_t room, struct bytes text);
/* Return the size of the valid UTF-8 character that begins the text, or 0. The
 * text must not be empty. */
size_t printable_utf8_size(struct bytes text);

#endif
