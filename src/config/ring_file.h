/*
 * ring_file.h - the text of a ring file, which `kula-ctl init` writes and every
 * node loads: ordinary directives, and the ring's CA in PEM blocks.
 *
 * Any line may be part of a secret, so no message quotes one. What the blocks
 * contain is checked by system/os/net/authority.h.
 */
#ifndef CONFIG_RING_FILE_H
#define CONFIG_RING_FILE_H

#include "base/buf.h"

enum { RING_FILE_BYTES_MAX = 1024 * 1024 };

struct settings;

/* Both have LF line endings, and neither a BOM nor trailing blanks. */
struct ring_file {
    /* Has an empty line for each line of a block, to keep the line numbers. */
    struct buf directives;
    struct buf pem;
};

/* Separate `text` into a zeroed `file`. Return false and append a line to
 * `problems` if it is cut or damaged. ring_file_deinit follows in any case. */
bool ring_file_split(struct ring_file *file, const char *name,
                     struct bytes text, struct buf *problems);
void ring_file_deinit(struct ring_file *file);
/* Load the directives as settings_load does, but without includes. `settings`
 * keep a copy of the file, which no command shows. */
uint32_t ring_file_load(const struct ring_file *file, const char *name,
                        struct settings *settings, struct buf *problems);
/* Append the PEM blocks of that copy. Return false if there is none. */
bool ring_file_pem(const struct settings *settings, struct buf *out);
/* For a reload: replace the copy in `running` with the one in `loaded`. */
void ring_file_adopt(struct settings *running, const struct settings *loaded);

#endif
