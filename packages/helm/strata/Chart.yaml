apiVersion: v2
name: strata
description: Google Cloud Datastore and Bigtable on your own machines
# The chart is released with Strata. appVersion is the default tag of the image.
version: &version 1.5.0
appVersion: *version
kubeVersion: ">=1.25.0-0"
