/*
 * script_replies.h - estimate a script's reply from its recent ones.
 *
 * A piece is limited by the size of its replies before any of them is made.
 */
#ifndef COORD_WINDOWS_SCRIPT_REPLIES_H
#define COORD_WINDOWS_SCRIPT_REPLIES_H

#include <stddef.h>

struct cmd_call;
struct coord;

/* Return the size of reply to expect of a script whose keys have so many bytes.
 * That is all of them, until this worker has noted smaller replies. */
size_t script_replies_expect(struct coord *coord, const struct cmd_call *script,
                             size_t value_bytes);
void script_replies_note(struct coord *coord, const struct cmd_call *script,
                         size_t value_bytes, size_t reply_bytes);

#endif
