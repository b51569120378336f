#!/bin/sh
psql -c "create table t(i int)"
