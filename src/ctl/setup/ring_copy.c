#include "ctl/setup/ring_copy.h"

#include "base/err.h"
#include "base/memory.h"
#include "config/line.h"
#include "config/ring_file.h"
#include "system/server/ring_loader.h"
#include "system/server/seeds.h"

#include <errno.h>
#include <stdio.h>

/* Reads a little more than a ring file may have, so that the parser objects. */
static bool
read_text(const char *path, struct buf *text)
{
    FILE *file = strcmp(path, "-") == 0 ? stdin : fopen(path, "re");
    bool is_read;

    if (file == NULL) return false;
    buf_must_reserve(text, RING_FILE_BYTES_MAX + 1);
    text->used = fread(text->data, 1, RING_FILE_BYTES_MAX + 1, file);
    is_read = !ferror(file);
    if (file != stdin) (void)fclose(file);
    return is_read;
}

static void
take_seeds(struct ring_copy *ring)
{
    struct member_config config = {0};
    struct buf line = {0};
    char why[256];

    settings_show(ring->settings, SETTING_RING_SEEDS, &line);
    if (seeds_parse(buf_bytes(&line), &config, why) == ERR_OK)
        ring->seed_count = config.seed_count;
    for (uint32_t i = 0; i < ring->seed_count; i++)
        memcpy(ring->seeds[i], config.seeds[i].host, sizeof(ring->seeds[i]));
    buf_deinit(&line);
}

int
ring_copy_refuse(const struct ctl *ctl, int code, const char *headline,
                 struct bytes problems)
{
    problems = line_trim(problems);
    return ctl_fail(ctl, code, "%s:\n%.*s", headline, (int)problems.size,
                    problems.data);
}

int
ring_copy_read(struct ring_copy *ring, const struct ctl *ctl, const char *path)
{
    const char *name = strcmp(path, "-") == 0 ? "stdin" : path;
    struct buf problems = {0};
    int code;

    if (!read_text(path, &ring->text)) {
        if (ctl == NULL) return CTL_NO_FILE;
        if (errno == EISDIR)
            return ctl_fail(ctl, CTL_NO_FILE,
                            "%s is a folder; give the file 'ring' in it", name);
        return ctl_fail(ctl, CTL_NO_FILE, "cannot read the ring file %s: %s",
                        name, strerror(errno));
    }
    ring->settings = settings_new();
    ring->authority = ring_loader_load(ring->settings, name,
                                       buf_bytes(&ring->text), &problems);
    ring->name = settings_text(ring->settings, SETTING_RING_NAME);
    take_seeds(ring);
    if (ring->authority != NULL && ring->seed_count == 0)
        buf_must_printf(&problems, "%s: it has no ring-seeds\n", name);
    code = problems.used > 0 ? CTL_DAMAGED : CTL_OK;
    if (code != CTL_OK && ctl != NULL)
        (void)ring_copy_refuse(ctl, code, "the ring file is unusable",
                               buf_bytes(&problems));
    buf_deinit(&problems);
    return code;
}

void
ring_copy_deinit(struct ring_copy *ring)
{
    buf_deinit(&ring->text);
    settings_free(ring->settings);
    authority_free(ring->authority);
    mem_free(ring->name);
}
