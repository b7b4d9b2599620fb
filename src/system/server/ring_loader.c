#include "system/server/ring_loader.h"

#include "config/ring_file.h"
#include "system/os/process/process.h"

struct authority *
ring_loader_load(struct settings *settings, const char *name, struct bytes text,
                 struct buf *problems)
{
    struct authority *authority = NULL;
    struct ring_file file = {0};
    char why[TLS_WHY_BYTES];

    /* Whoever read a dump with the CA's key could pose as any node. */
    (void)!process_hide_memory();
    if (ring_file_split(&file, name, text, problems)) {
        authority = authority_parse(buf_bytes(&file.pem), why);
        if (authority == NULL) buf_must_printf(problems, "%s: %s\n", name, why);
    }
    if (authority != NULL &&
        ring_file_load(&file, name, settings, problems) > 0) {
        authority_free(authority);
        authority = NULL;
    }
    ring_file_deinit(&file);
    return authority;
}
