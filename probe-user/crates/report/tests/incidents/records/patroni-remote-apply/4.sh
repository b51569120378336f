#!/bin/sh
psql -c "set synchronous_commit=local" -c "truncate t"
