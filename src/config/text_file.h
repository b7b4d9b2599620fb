/*
 * text_file.h - text as editors save it: byte order marks (BOM), LF, CRLF or CR
 * line endings, and invisible characters.
 */
#ifndef CONFIG_TEXT_FILE_H
#define CONFIG_TEXT_FILE_H

#include "base/bytes.h"

/* Remove the first line from `rest` and return it with its line ending. */
struct bytes text_file_next_line(struct bytes *rest);
/* Return the ending of the first line, or "\n" if it has none. */
const char *text_file_line_ending(struct bytes text);
/* Strip a UTF-8 BOM and surrounding white space. Any line can start with a
 * BOM, because files get concatenated. */
struct bytes text_file_trim(struct bytes line);
/* Return true if the text starts like UTF-16 or UTF-32. */
bool text_file_is_wide(struct bytes text);
/* Name a character in `line` that is invisible or passes for ASCII, such as
 * "a non-breaking space". Return NULL if there is none. */
const char *text_file_confusable(struct bytes line);
/* Trim every line, drop empty ones and join the rest with LF. `out` needs
 * text.size bytes and holds the result. */
struct bytes text_file_normalize(struct bytes text, char *out);

#endif
