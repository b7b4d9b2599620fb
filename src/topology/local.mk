src_libkula_a_SOURCES += \
	src/topology/autoscale.c \
	src/topology/autoscale.h \
	src/topology/gauges.h \
	src/topology/generations.c \
	src/topology/generations.h \
	src/topology/heal.c \
	src/topology/heal.h \
	src/topology/plan.c \
	src/topology/plan.h \
	src/topology/scale_policy.c \
	src/topology/scale_policy.h \
	src/topology/scale_task.c \
	src/topology/scale_task.h \
	src/topology/stop_permit.c \
	src/topology/stop_permit.h \
	src/topology/tokens.c \
	src/topology/tokens.h \
	src/topology/topology.c \
	src/topology/topology.h \
	src/topology/vote.c \
	src/topology/vote.h
