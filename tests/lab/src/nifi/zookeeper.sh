#!/bin/sh
# The entrypoint of the lab's ZooKeeper, with ZOO_MY_ID and ZOO_SERVERS as the official image documents them.
set -euf
mkdir -p /conf /data /datalog
{
    printf '%s\n' dataDir=/data dataLogDir=/datalog tickTime=2000 initLimit=5 syncLimit=2 admin.enableServer=false
    echo "${ZOO_SERVERS:-server.1=localhost:2888:3888;2181}" | tr ' ' '\n'
} > /conf/zoo.cfg
[ -e /data/myid ] || echo "${ZOO_MY_ID:-1}" > /data/myid
exec java -XX:TieredStopAtLevel=1 -XX:+UseSerialGC -Xmx64m -Dlogback.configurationFile=/opt/zookeeper/logback.xml \
    -cp '/opt/zookeeper/*' org.apache.zookeeper.server.quorum.QuorumPeerMain /conf/zoo.cfg
