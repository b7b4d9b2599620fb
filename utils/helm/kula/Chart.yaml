apiVersion: v2
name: kula
description: A replicated cache for Redis clients
type: application
version: 2.0.0
kubeVersion: ">=1.25.0-0"
keywords: [cache, redis]
