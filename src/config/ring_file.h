/*
 * ring_file.h - the text of a ring file, which `kula-ctl init` writes and every
 * node loads: ordinary directives, and the ring's CA in PEM blocks.
 *
 * Any line may be part of a secret, so no message quotes one. What the blocks
 * contain is checked by system/os/net/authority.h.
 *
 * The serial orders a ring's files by the age of their secrets. It is a
 * comment.
 */
#ifndef CONFIG_RING_FILE_H
#define CONFIG_RING_FILE_H

#include "base/buf.h"

#define RING_FILE_SERIAL "kula-serial"

enum {
    RING_FILE_BYTES_MAX = 1024 * 1024,
    RING_FILE_DIGEST_ROOM = 17,
};

struct settings;

/* Both have LF line endings, and neither a BOM nor trailing blanks. */
struct ring_file {
    /* Has an empty line for each line of a block, to keep the line numbers. */
    struct buf directives;
    struct buf pem;
    uint64_t serial; /* 0 if it has none */
    /* Hexadecimal. Other comments and empty lines do not affect it. */
    char digest[RING_FILE_DIGEST_ROOM];
};

/* Separate `text` into a zeroed `file`. Return false and append a line to
 * `problems` if it is cut or damaged. ring_file_deinit follows in any case. */
bool ring_file_split(struct ring_file *file, const char *name,
                     struct bytes text, struct buf *problems);
void ring_file_deinit(struct ring_file *file);
/* Return true if the trimmed `line` is the comment "# TAG VALUE". */
bool ring_file_is_note(struct bytes line, const char *tag, struct bytes *value);
/* Append the explanation of the serial, and its line. */
void ring_file_put_serial(uint64_t serial, struct buf *out);
/* Say that a file is older than the one with the serial `newest`, and what to
 * do. The text continues a sentence about the file. */
void ring_file_put_outdated(uint64_t serial, uint64_t newest, struct buf *out);
/* Return a directive without its comment. It is empty for any other line. */
struct bytes ring_file_strip(struct bytes line);
/* Load the directives as settings_load does, but without includes. `settings`
 * keep a copy of the file, which no command shows. */
uint32_t ring_file_load(const struct ring_file *file, const char *name,
                        struct settings *settings, struct buf *problems);
/* Return that copy, or NULL. Only the thread that reloads may use it. */
const struct ring_file *ring_file_of(const struct settings *settings);
/* Append the PEM blocks of that copy. Return false if there is none. */
bool ring_file_pem(const struct settings *settings, struct buf *out);
/* For a reload: replace the copy in `running` with the one in `loaded`. */
void ring_file_adopt(struct settings *running, const struct settings *loaded);
/* The reload is complete, so the adopted file is in force. */
void ring_file_confirm(struct settings *running);
/* Copy the digest of the file that is in force, or "". */
void ring_file_digest(const struct settings *settings,
                      char out[RING_FILE_DIGEST_ROOM]);
/* From now until a reload is confirmed, the file's logins do not count. */
void ring_file_set_outdated(struct settings *settings);
bool ring_file_is_outdated(const struct settings *settings);

#endif
