#include "ctl/setup/kubernetes.h"

#include "base/ascii.h"
#include "config/text_file.h"

#include <stdio.h>

enum {
    SERVICE_BYTES_MAX = 52, /* the chart's limit */
    TEXT_BYTES_MAX = 190,   /* leaves room for a pod's name in front */
};

static bool
is_label(struct bytes text)
{
    for (size_t i = 0; i < text.size; i++) {
        char c = text.data[i];

        if (!(c >= 'a' && c <= 'z') && !(c >= '0' && c <= '9') &&
            (c != '-' || i == 0 || i == text.size - 1))
            return false;
    }
    return text.size > 0 && text.size < KUBERNETES_LABEL_ROOM;
}

bool
kubernetes_is_name(struct bytes text)
{
    if (text.size == 0 || text.data[text.size - 1] == '.') return false;
    while (text.size > 0) {
        if (!is_label(ascii_take_until(&text, '.'))) return false;
    }
    return true;
}

bool
kubernetes_parse(struct kubernetes *place, struct bytes text)
{
    struct bytes service, space;

    if (text.size > TEXT_BYTES_MAX || !kubernetes_is_name(text)) return false;
    service = ascii_take_until(&text, '.');
    space = ascii_take_until(&text, '.');
    if (service.size > SERVICE_BYTES_MAX || service.data[0] < 'a' ||
        space.size == 0 ||
        (text.size > 0 &&
         !bytes_equal(ascii_take_until(&text, '.'), BYTES_LIT("svc"))))
        return false;
    if (text.size == 0) text = BYTES_LIT("cluster.local");
    *place = (struct kubernetes){0};
    memcpy(place->service, service.data, service.size);
    memcpy(place->space, space.data, space.size);
    (void)snprintf(place->seed, KUBERNETES_NAME_ROOM, "%s-nodes.%s.svc.%.*s",
                   place->service, place->space, (int)text.size, text.data);
    memcpy(place->names[0], service.data, service.size);
    (void)snprintf(place->names[1], KUBERNETES_NAME_ROOM, "%s.%s",
                   place->service, place->space);
    (void)snprintf(place->names[2], KUBERNETES_NAME_ROOM, "%s.%s.svc",
                   place->service, place->space);
    (void)snprintf(place->names[3], KUBERNETES_NAME_ROOM, "%s.%s.svc.%.*s",
                   place->service, place->space, (int)text.size, text.data);
    return true;
}

bool
kubernetes_of(struct kubernetes *place, const struct ring_copy *ring)
{
    struct bytes rest = buf_bytes(&ring->file->directives), value;

    while (rest.size > 0) {
        if (ring_file_is_note(text_file_trim(text_file_next_line(&rest)),
                              KUBERNETES_NOTE, &value))
            return kubernetes_parse(place, value);
    }
    return false;
}

void
kubernetes_put_install(const struct kubernetes *place, const char *name,
                       struct buf *steps)
{
    const char *domain = place->names[3] + strlen(place->names[2]) + 1;

    buf_must_printf(steps,
                    "kubectl -n %s create secret generic %s --from-file=%s\n"
                    "helm -n %s install %s utils/helm/kula --set ringSecret=%s",
                    place->space, name, name, place->space, place->service,
                    name);
    /* The chart would append "-kula" to such a release's name. */
    if (strstr(place->service, "kula") == NULL)
        buf_must_printf(steps, ",fullnameOverride=%s", place->service);
    if (strcmp(domain, "cluster.local") != 0)
        buf_must_printf(steps, ",clusterDomain=%s", domain);
    buf_must_printf(steps, " --set image.repository=REGISTRY/kula\n");
}

void
kubernetes_put_update(const struct kubernetes *place, const char *name,
                      const char *folder, bool restarts, struct buf *steps)
{
    buf_must_printf(
        steps,
        "kubectl -n %s create secret generic %s --from-file=%s "
        "--dry-run=client -o yaml | kubectl replace -f -\n"
        "Wait until this shows no ring file that differs: kubectl -n %s "
        "exec -i %s-0 -- kula-ctl --ring - status <%s/" RING_FILE "\n",
        place->space, name, folder, place->space, place->service, folder);
    if (restarts)
        buf_must_printf(steps, "kubectl -n %s rollout restart statefulset/%s\n",
                        place->space, place->service);
}
