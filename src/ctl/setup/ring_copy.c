#include "ctl/setup/ring_copy.h"

#include "base/memory.h"
#include "config/line.h"
#include "config/text_file.h"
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
    /* fopen() never returns stdin. */
    /* NOLINTNEXTLINE(clang-analyzer-unix.Stream) */
    return is_read;
}

static void
take_seeds(struct ring_copy *ring)
{
    struct member_config config = seeds_of(ring->settings);

    ring->seed_count = config.seed_count;
    for (uint32_t i = 0; i < ring->seed_count; i++)
        memcpy(ring->seeds[i], config.seeds[i].host, sizeof(ring->seeds[i]));
}

int
ring_copy_refuse(const struct ctl *ctl, int code, const char *headline,
                 struct bytes problems)
{
    problems = line_trim(problems);
    return ctl_fail(ctl, code, "%s:\n%.*s", headline, (int)problems.size,
                    problems.data);
}

static int
load(struct ring_copy *ring, const struct ctl *ctl, const char *name)
{
    struct buf problems = {0};
    int code;

    ring->settings = settings_new();
    ring->authority = ring_loader_load(ring->settings, name,
                                       buf_bytes(&ring->text), &problems);
    ring->file = ring_file_of(ring->settings);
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

int
ring_copy_read(struct ring_copy *ring, const struct ctl *ctl, const char *path)
{
    const char *name = strcmp(path, "-") == 0 ? "stdin" : path;

    if (read_text(path, &ring->text)) return load(ring, ctl, name);
    if (ctl == NULL) return CTL_NO_FILE;
    /* Both fopen() and fread() set it. */
    /* NOLINTNEXTLINE(clang-analyzer-unix.Errno) */
    if (errno == EISDIR)
        return ctl_fail(ctl, CTL_NO_FILE,
                        "%s is a folder; give the file 'ring' in it", name);
    return ctl_fail(ctl, CTL_NO_FILE, "cannot read the ring file %s: %s", name,
                    strerror(errno));
}

int
ring_copy_parse(struct ring_copy *ring, struct bytes text)
{
    buf_must_add(&ring->text, text.data, text.size);
    return load(ring, NULL, "");
}

bool
ring_copy_is_related(const struct ring_copy *a, const struct ring_copy *b)
{
    return authority_includes(a->authority, b->authority) ||
           authority_includes(b->authority, a->authority);
}

int
ring_copy_check_age(const struct ring_copy *ring, const struct ctl *ctl,
                    const struct ring_copy *installed)
{
    struct buf why = {0};
    int code;

    if (ring->file->serial >= installed->file->serial ||
        !ring_copy_is_related(ring, installed))
        return CTL_OK;
    ring_file_put_outdated(ring->file->serial, installed->file->serial, &why);
    code = ctl_fail(ctl, CTL_REFUSED, "nothing changed: the ring file %.*s",
                    (int)why.used, why.data);
    buf_deinit(&why);
    return code;
}

void
ring_copy_warn(const struct ring_copy *ring, struct buf *warnings)
{
    struct bytes rest = buf_bytes(&ring->file->directives), words[3];
    char *scratch = mem_must(rest.size + 1);

    while (rest.size > 0) {
        struct bytes line = ring_file_strip(text_file_next_line(&rest));

        if (line_split(line, scratch, words, 3) == 3 &&
            bytes_is_nocase(words[0], "user") &&
            bytes_is_nocase(words[2], "on"))
            buf_must_printf(warnings,
                            "The user %.*s has no password and no rights. If "
                            "comments were stripped, restore its line: a "
                            "password's hash begins with '#'.\n",
                            (int)words[1].size, words[1].data);
    }
    mem_free(scratch);
}

void
ring_copy_deinit(struct ring_copy *ring)
{
    buf_deinit(&ring->text);
    settings_free(ring->settings);
    authority_free(ring->authority);
    mem_free(ring->name);
}
