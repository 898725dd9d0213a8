/// The expected results of ``FailedDeployTableTests``, for each shape of app. The columns are:
///
/// 1. The defect of version 2.
/// 2. The command that follows its deploy.
/// 3. The result of that command, or of the deploy if there is none.
/// 4. The trouble that visitors had from then on: an error from a version, a request that the proxy `held`, or no
///    backend (`down`).
/// 5. What the URL answers in the end.
/// 6. The processes that keep running, with their versions.
/// 7. What has happened to the data. `DOWNGRADED` means that a version started on a schema that it cannot read.
enum FailedDeployTables {
    static let stateless = """
        neverStarts nothing   fails -           v1        web1 web1
        crashes     nothing   fails -           v1        web1 web1
        answers500  nothing   fails -           v1        web1 web1
        answers500  scale     ok    -           v1        web1 web1 web1
        answers500  stopStart ok    down        v1        web1 web1
        answers500  rollback  fails -           v1        web1 web1
        answers500  deploy    ok    -           v3        web3 web3
        neverReady  nothing   fails -           v1        web1 web1
        pauses      nothing   fails -           v1        web1 web1
        pauses      scale     ok    -           v1        web1 web1 web1
        pauses      stopStart ok    down        v1        web1 web1
        pauses      rollback  ok    -           v1        web1 web1
        pauses      deploy    ok    -           v3        web3 web3
        """

    static let sharedVolume = """
        neverStarts nothing   fails -           v1        web1 worker1
        crashes     nothing   fails held        v1        web1 worker1
        answers500  nothing   fails -           v1        web1 worker1
        answers500  scale     ok    -           v1        web1 web1 web1 worker1
        answers500  stopStart ok    down        v1        web1 worker1
        answers500  rollback  fails -           v1        web1 worker1
        answers500  deploy    ok    -           v3        web3 worker3
        answers500  remove    ok    -           v1        web1
        answers500  restore   ok    down        v1        web1 worker1 (restored)
        neverReady  nothing   fails -           v1        web1 worker1
        pauses      nothing   fails -           v1        web1 worker2
        pauses      scale     ok    -           v1        web1 web1 web1 worker2
        pauses      stopStart ok    down        v1        web1 worker2
        pauses      rollback  ok    -           v1        web1 worker1
        pauses      deploy    ok    -           v3        web3 worker3
        pauses      remove    ok    -           v1        web1
        pauses      restore   ok    down        v1        web1 worker2 (restored)
        otherFails  nothing   fails -           v1        web1 worker1
        otherFails  scale     ok    -           v1        web1 web1 web1 worker1
        otherFails  stopStart ok    down        v1        web1 worker1
        otherFails  rollback  fails -           v1        web1 worker1
        otherFails  deploy    ok    -           v3        web3 worker3
        otherFails  remove    ok    -           v1        web1
        otherFails  restore   ok    down        v1        web1 worker1 (restored)
        """

    static let stopFirst = """
        crashes     nothing   fails held        v1        web1 worker1
        answers500  nothing   fails held,v2:500 v1        web1 worker1
        otherFails  nothing   fails held        v2        web2
        otherFails  scale     ok    -           v2        web2 web2 web2
        otherFails  stopStart ok    down        v2        web2
        otherFails  rollback  ok    held        v1        web1 worker1
        otherFails  deploy    ok    held        v3        web3 worker3
        otherFails  remove    ok    -           v2        web2
        otherFails  restore   fails down        v2        web2 (restored)
        """

    static let registryImage = """
        neverStarts nothing   fails held        v1        files1 helper1 web1
        crashes     nothing   fails down        down      files1 helper2 (schema 2)
        crashes     scale     ok    down        down      files1 helper2 helper2 helper2 (schema 2)
        crashes     stopStart ok    down        down      files1 helper2 (schema 2)
        crashes     rollback  fails down        down      files1 helper2 (schema 2)
        crashes     deploy    ok    down        v3        files1 helper3 web3 (schema 3)
        crashes     remove    ok    down        down      files1 (schema 2)
        crashes     restore   fails down        down      files1 helper2 (schema 2, restored)
        answers500  nothing   fails held,v2:500 v2:500    files1 helper1 web2 (schema 2)
        answers500  scale     ok    v2:500      v2:500    files1 helper1 helper1 helper1 web2 (schema 2)
        answers500  stopStart ok    down,v2:500 v2:500    files1 helper1 web2 (schema 2)
        answers500  rollback  fails v2:500      v2:500    files1 helper1 web2 (schema 2)
        answers500  deploy    ok    held,v2:500 v3        files1 helper3 web3 (schema 3)
        answers500  remove    ok    v2:500      v2:500    files1 web2 (schema 2)
        answers500  restore   fails v2:500      v2:500    files1 helper1 web2 (schema 2, restored)
        neverReady  nothing   fails held        v2        files1 helper1 web2 (schema 2)
        pauses      nothing   fails held,v2:500 v2:500    files1 helper1 web2 (schema 2)
        otherFails  nothing   fails held        v2        files1 helper1 web2 (schema 2)
        otherFails  scale     ok    -           v2        files1 helper1 helper1 helper1 web2 (schema 2)
        otherFails  stopStart ok    down        v2        files1 helper1 web2 (schema 2)
        otherFails  rollback  fails -           v2        files1 helper1 web2 (schema 2)
        otherFails  deploy    ok    held        v3        files1 helper3 web3 (schema 3)
        otherFails  remove    ok    -           v2        files1 web2 (schema 2)
        otherFails  restore   ok    -           v2        files1 helper1 web2 (schema 2, restored)
        """

    static let migrationJob = """
        neverStarts nothing   fails -           v1        db1 web1 worker1
        crashes     nothing   fails held        v1        db1 web1 worker1
        answers500  nothing   fails -           v1        db1 web1 worker1
        neverReady  nothing   fails -           v1        db1 web1 worker1
        pauses      nothing   fails -           v1        db1 web1 worker1
        pauses      scale     ok    -           v1        db1 web1 web1 web1 worker1
        pauses      stopStart ok    down        v1        db1 web1 worker1
        pauses      rollback  fails -           v1        db1 web1 worker1
        pauses      deploy    ok    -           v3        db1 web3 worker3
        pauses      remove    ok    -           v1        db1 web1
        pauses      restore   ok    -           v1        db1 web1 worker1 (restored)
        otherFails  nothing   fails -           v1        db1 web1 worker1
        jobFails    nothing   fails -           v1        db1 web1 worker1
        jobFails    scale     ok    -           v1        db1 web1 web1 web1 worker1
        jobFails    stopStart ok    down        v1        db1 web1 worker1
        jobFails    rollback  fails -           v1        db1 web1 worker1
        jobFails    deploy    ok    -           v3        db1 web3 worker3
        jobFails    remove    ok    -           v1        db1 web1
        jobFails    restore   ok    -           v1        db1 web1 worker1 (restored)
        oneWay500   nothing   fails -           v1        db1 web1 worker1 (schema 2)
        oneWay500   scale     fails -           v1        db1 web1 worker1 (schema 2, DOWNGRADED)
        oneWay500   stopStart fails down        down      db1 (schema 2, DOWNGRADED)
        oneWay500   rollback  fails -           v1        db1 web1 worker1 (schema 2)
        oneWay500   deploy    ok    -           v3        db1 web3 worker3 (schema 2)
        oneWay500   remove    ok    -           v1        db1 web1 (schema 2)
        oneWay500   restore   ok    -           v1        db1 web1 worker1 (restored)
        oneWayOther nothing   fails -           v2        db1 web2 (schema 2, DOWNGRADED)
        oneWayOther scale     ok    -           v2        db1 web2 web2 web2 (schema 2, DOWNGRADED)
        oneWayOther stopStart fails down        v2        db1 web2 (schema 2, DOWNGRADED)
        oneWayOther rollback  fails -           v2        db1 web2 (schema 2, DOWNGRADED)
        oneWayOther deploy    ok    -           v3        db1 web3 worker3 (schema 2)
        oneWayOther remove    ok    -           v2        db1 web2 (schema 2)
        oneWayOther restore   fails -           v2        db1 web2 worker1 (restored)
        """
}
