/*
 * Any text parses to a scaling task whose printed form is stable.
 */
#include "cluster/topology/scale_policy/scale_task.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct scale_task task = scale_task_parse(bytes_of(data, size));
    struct buf first = {0}, second = {0};

    scale_task_print(&task, &first);
    task = scale_task_parse(buf_bytes(&first));
    scale_task_print(&task, &second);
    ASSERT(bytes_equal(buf_bytes(&first), buf_bytes(&second)));
    ASSERT(strpbrk(task.node.host, "\"\\\n $") == NULL);
    ASSERT(strpbrk(task.node.name, "\"\\\n $") == NULL);
    for (uint32_t i = 0; i < task.postponed.count; i++) {
        ASSERT(strpbrk(task.postponed.nodes[i].host, "\"\\\n $") == NULL);
        ASSERT(strpbrk(task.postponed.nodes[i].name, "\"\\\n $") == NULL);
    }
    buf_deinit(&first);
    buf_deinit(&second);
    return 0;
}
