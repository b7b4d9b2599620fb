#include "ctl/setup/ring_edit.h"

#include "base/compare.h"
#include "base/memory.h"
#include "ctl/setup/kubernetes.h"
#include "ctl/setup/password.h"

#include <inttypes.h>
#include <stdio.h>

int
ring_edit_open(struct ring_edit *edit, const struct ctl *ctl,
               const char *folder)
{
    size_t size = strlen(folder);
    int code;

    while (size > 1 && folder[size - 1] == '/')
        size--;
    edit->folder_path = mem_must_text(folder, size);
    (void)snprintf(edit->path, sizeof(edit->path), "%s/" RING_FILE,
                   edit->folder_path);
    code = folder_open(&edit->folder, ctl, edit->folder_path);
    return code == CTL_OK ? ring_copy_read(&edit->ring, ctl, edit->path) : code;
}

void
ring_edit_close(struct ring_edit *edit)
{
    folder_close(&edit->folder);
    ring_copy_deinit(&edit->ring);
    buf_deinit(&edit->text);
    mem_free(edit->folder_path);
}

struct bytes
ring_edit_text(const struct ring_edit *edit)
{
    return buf_bytes(&edit->ring.file->directives);
}

uint32_t
ring_edit_lines(struct ring_edit *edit, ring_editor *editor, void *self)
{
    uint64_t serial = min_u64(edit->ring.file->serial + 1, INT64_MAX);
    struct bytes rest = ring_edit_text(edit), value;
    struct buf *out = &edit->text;
    bool follows_blank = true;
    struct directive line;
    uint32_t count = 0;

    if (edit->ring.file->serial == 0) ring_file_put_serial(serial, out);
    while (directive_next(&rest, &line)) {
        /* The PEM blocks have left a run of empty lines. */
        if (line.line.size == 0 && follows_blank) continue;
        follows_blank = line.line.size == 0;
        if (ring_file_is_note(line.line, RING_FILE_SERIAL, &value)) {
            buf_must_printf(out, "# " RING_FILE_SERIAL " %" PRIu64 "\n",
                            serial);
        } else if (editor(self, &line, out)) {
            count++;
        } else {
            buf_must_add(out, line.line.data, line.line.size);
            buf_must_add(out, "\n", 1);
        }
    }
    return count;
}

struct bytes
ring_edit_end(struct ring_edit *edit)
{
    authority_write(edit->ring.authority, &edit->text);
    return buf_bytes(&edit->text);
}

void
ring_edit_put_deploy(const struct ring_edit *edit, bool restarts,
                     struct buf *steps)
{
    const char *path = edit->folder.path;
    struct kubernetes place;

    if (kubernetes_of(&place, &edit->ring))
        kubernetes_put_update(&place, edit->ring.name, path, restarts, steps);
    else
        buf_must_printf(steps, "kula-ctl deploy %s%s\n", path,
                        restarts ? " --restart" : "");
}

void
ring_edit_put_finish(const struct ring_edit *edit, struct buf *steps)
{
    struct kubernetes place;

    buf_must_printf(steps, "kula-ctl rekey %s --finish", edit->folder.path);
    /* From outside the cluster, --finish cannot check the nodes. */
    if (kubernetes_of(&place, &edit->ring))
        buf_must_printf(steps, " --force, and update the Secret again.\n");
    else
        buf_must_printf(steps, " && kula-ctl deploy %s\n", edit->folder.path);
}

bool
ring_edit_can_have_file(const char *user)
{
    return user[0] != '\0' && strpbrk(user, "/ \t\r\n") == NULL;
}

const char *
ring_edit_file_of(struct bytes user, const char *suffix, char out[PATH_MAX])
{
    (void)snprintf(out, PATH_MAX, "%.*s" PASSWORD_SUFFIX "%s", (int)user.size,
                   user.data, suffix);
    return out;
}
