"""A follower that is crashed while the others go on has what it missed one second after it is restored."""

from surf import Cluster, equal, main


def run(addresses):
    cluster = Cluster(addresses)
    leader = cluster.leader()
    third = 3 if leader != 3 else 2
    name = "crashed_follower.txt"

    equal(cluster[leader].updatefile(name, 1, ["a"]), True, "version 1")
    cluster.catch_up(name, 1)

    equal(cluster[third].crash(), True, "crash")
    equal(cluster[leader].updatefile(name, 2, ["b"]), True, "version 2 without the follower")
    equal(cluster[third].tester_getversion(name), 1, "version on the crashed follower")

    equal(cluster[third].restore(), True, "restore")
    cluster.catch_up(name, 2)
    equal(cluster[leader].isLeader(), True, "the leader still leads")


main(run)
