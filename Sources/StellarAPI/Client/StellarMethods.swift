public import StellarRPC

/// The names of all services and methods on the wire, for the client and the daemon.
///
/// They are those of the original Stellar, except for the new ones, which are marked. `Info` responds with
/// `packageName` as its `id`.
public enum StellarMethods {
    /// Apps: create, delete, list, inspect, restart.
    public enum Application {
        public static let packageName = "stellar.services.application.v1"
        public static let serviceName = "\(packageName).Application"
        public static let info = RPCMethod(serviceName, "Info")
        public static let create = RPCMethod(serviceName, "Create")
        /// New: `create` with progress. Server streaming.
        public static let createStream = RPCMethod(serviceName, "CreateStream")
        public static let delete = RPCMethod(serviceName, "Delete")
        public static let list = RPCMethod(serviceName, "List")
        public static let get = RPCMethod(serviceName, "Get")
        public static let restart = RPCMethod(serviceName, "Restart")
        /// New, like the methods below. Server streaming.
        public static let deleteStream = RPCMethod(serviceName, "DeleteStream")
        /// Server streaming.
        public static let restartStream = RPCMethod(serviceName, "RestartStream")
        /// Changes a rollout that is under way.
        public static let rolloutStream = RPCMethod(serviceName, "RolloutStream")
        /// Server streaming.
        public static let scaleStream = RPCMethod(serviceName, "ScaleStream")
        /// Server streaming, like the next.
        public static let stopStream = RPCMethod(serviceName, "StopStream")
        public static let startStream = RPCMethod(serviceName, "StartStream")
        public static let history = RPCMethod(serviceName, "History")
        /// Server streaming.
        public static let rollbackStream = RPCMethod(serviceName, "RollbackStream")
        public static let rebalance = RPCMethod(serviceName, "Rebalance")
        public static let plan = RPCMethod(serviceName, "Plan")
        public static let why = RPCMethod(serviceName, "Why")
    }

    /// New: apps, between daemons.
    package enum PeerApps {
        package static let packageName = "io.stellar.peer.v1"
        package static let serviceName = "\(packageName).Apps"
        package static let newest = RPCMethod(serviceName, "Newest")
        package static let resolve = RPCMethod(serviceName, "Resolve")
        /// Server streaming, like the methods below.
        package static let prepare = RPCMethod(serviceName, "Prepare")
        package static let apply = RPCMethod(serviceName, "Apply")
        package static let restart = RPCMethod(serviceName, "Restart")
    }

    /// New: the called node's share of what `Cluster` does on all nodes, between daemons.
    package enum PeerNode {
        package static let serviceName = "io.stellar.peer.v1.Node"
        package static let health = RPCMethod(serviceName, "Health")
        package static let containers = RPCMethod(serviceName, "Containers")
        package static let images = RPCMethod(serviceName, "Images")
        package static let forget = RPCMethod(serviceName, "Forget")
        package static let keys = RPCMethod(serviceName, "Keys")
        package static let changeKeys = RPCMethod(serviceName, "ChangeKeys")
        package static let roundTrips = RPCMethod(serviceName, "RoundTrips")
        package static let storeStatus = RPCMethod(serviceName, "StoreStatus")
        package static let quarantine = RPCMethod(serviceName, "Quarantine")
        package static let changeQuarantine = RPCMethod(serviceName, "ChangeQuarantine")
        package static let drain = RPCMethod(serviceName, "Drain")
        package static let takenPorts = RPCMethod(serviceName, "TakenPorts")
        package static let lease = RPCMethod(serviceName, "Lease")
        package static let waitingHosts = RPCMethod(serviceName, "WaitingHosts")
        package static let admit = RPCMethod(serviceName, "Admit")
        package static let gossipKeys = RPCMethod(serviceName, "GossipKeys")
        package static let changeAuthority = RPCMethod(serviceName, "ChangeAuthority")
        package static let secure = RPCMethod(serviceName, "Secure")
        package static let switchToSecured = RPCMethod(serviceName, "SwitchToSecured")
        package static let usage = RPCMethod(serviceName, "Usage")
        package static let deliver = RPCMethod(serviceName, "Deliver")
        package static let volumeSizes = RPCMethod(serviceName, "VolumeSizes")
        /// Server streaming, like the next one.
        package static let takeVolume = RPCMethod(serviceName, "TakeVolume")
        package static let packVolume = RPCMethod(serviceName, "PackVolume")
    }

    /// Messages from programs to programs.
    public enum Events {
        public static let packageName = "stellar.services.events.v1"
        public static let serviceName = "\(packageName).Events"
        public static let info = RPCMethod(serviceName, "Info")
        public static let endpoint = RPCMethod(serviceName, "Endpoint")
        /// Server streaming.
        public static let subscribe = RPCMethod(serviceName, "Subscribe")
        public static let publish = RPCMethod(serviceName, "Publish")
    }

    /// New: who belongs to the cluster, and who may use it.
    public enum Access {
        public static let packageName = "stellar.services.access.v1"
        public static let serviceName = "\(packageName).Access"
        public static let authority = RPCMethod(serviceName, "Authority")
        /// Bidirectional.
        public static let join = RPCMethod(serviceName, "Join")
        public static let login = RPCMethod(serviceName, "Login")
        public static let status = RPCMethod(serviceName, "Status")
        public static let admit = RPCMethod(serviceName, "Admit")
        public static let changeWindow = RPCMethod(serviceName, "ChangeWindow")
        public static let createToken = RPCMethod(serviceName, "CreateToken")
        public static let revokeToken = RPCMethod(serviceName, "RevokeToken")
        public static let grant = RPCMethod(serviceName, "Grant")
        public static let credentials = RPCMethod(serviceName, "Credentials")
        public static let revoke = RPCMethod(serviceName, "Revoke")
        public static let removeNode = RPCMethod(serviceName, "RemoveNode")
        public static let changeGossipKey = RPCMethod(serviceName, "ChangeGossipKey")
        public static let changeAuthority = RPCMethod(serviceName, "ChangeAuthority")
        public static let secureCluster = RPCMethod(serviceName, "SecureCluster")
    }

    /// New: what happens inside replicas.
    public enum Replicas {
        public static let packageName = "stellar.services.replica.v1"
        public static let serviceName = "\(packageName).Replicas"
        /// Server streaming.
        public static let logs = RPCMethod(serviceName, "Logs")
        /// Server streaming.
        public static let events = RPCMethod(serviceName, "Events")
        /// Bidirectional, like the next.
        public static let exec = RPCMethod(serviceName, "Exec")
        public static let forward = RPCMethod(serviceName, "Forward")
        public static let usage = RPCMethod(serviceName, "Usage")
    }

    /// New: folders in which replicas keep their data.
    public enum Volumes {
        public static let packageName = "stellar.services.volume.v1"
        public static let serviceName = "\(packageName).Volumes"
        public static let list = RPCMethod(serviceName, "List")
        public static let create = RPCMethod(serviceName, "Create")
        public static let delete = RPCMethod(serviceName, "Delete")
        /// Server streaming, like the next two.
        public static let copy = RPCMethod(serviceName, "Copy")
        public static let move = RPCMethod(serviceName, "Move")
        public static let backup = RPCMethod(serviceName, "Backup")
        /// Bidirectional.
        public static let restore = RPCMethod(serviceName, "Restore")
    }

    /// The nodes of the cluster.
    public enum Cluster {
        public static let packageName = "stellar.services.cluster.v1"
        public static let serviceName = "\(packageName).Cluster"
        public static let info = RPCMethod(serviceName, "Info")
        public static let containers = RPCMethod(serviceName, "Containers")
        public static let images = RPCMethod(serviceName, "Images")
        public static let nodes = RPCMethod(serviceName, "Nodes")
        public static let health = RPCMethod(serviceName, "Health")
        /// New, like the methods below.
        public static let leave = RPCMethod(serviceName, "Leave")
        public static let forget = RPCMethod(serviceName, "Forget")
        public static let keys = RPCMethod(serviceName, "Keys")
        public static let changeKeys = RPCMethod(serviceName, "ChangeKeys")
        public static let peers = RPCMethod(serviceName, "Peers")
        public static let roundTrips = RPCMethod(serviceName, "RoundTrips")
        public static let status = RPCMethod(serviceName, "Status")
        public static let converge = RPCMethod(serviceName, "Converge")
        public static let quarantine = RPCMethod(serviceName, "Quarantine")
        public static let changeQuarantine = RPCMethod(serviceName, "ChangeQuarantine")
        public static let schedule = RPCMethod(serviceName, "Schedule")
    }

    /// The replicated store.
    public enum Datastore {
        public static let packageName = "stellar.services.datastore.v1"
        public static let serviceName = "\(packageName).Datastore"
        public static let info = RPCMethod(serviceName, "Info")
        public static let acquireLock = RPCMethod(serviceName, "AcquireLock")
        public static let releaseLock = RPCMethod(serviceName, "ReleaseLock")
        public static let createBucket = RPCMethod(serviceName, "CreateBucket")
        public static let set = RPCMethod(serviceName, "Set")
        public static let get = RPCMethod(serviceName, "Get")
        public static let search = RPCMethod(serviceName, "Search")
        public static let delete = RPCMethod(serviceName, "Delete")
        public static let backup = RPCMethod(serviceName, "Backup")
        public static let restore = RPCMethod(serviceName, "Restore")
        /// Server streaming.
        public static let sync = RPCMethod(serviceName, "Sync")
        public static let peerSync = RPCMethod(serviceName, "PeerSync")
    }

    /// New: replication of the store, between daemons.
    package enum PeerStore {
        package static let serviceName = "io.stellar.peer.v1.Store"
        /// Streaming in both directions.
        package static let exchange = RPCMethod(serviceName, "Exchange")
        package static let seen = RPCMethod(serviceName, "Seen")
    }

    /// The health of the called node.
    public enum Health {
        public static let packageName = "stellar.services.health.v1"
        public static let serviceName = "\(packageName).Health"
        public static let info = RPCMethod(serviceName, "Info")
        public static let health = RPCMethod(serviceName, "Health")
    }

    /// DNS records.
    public enum Nameserver {
        public static let packageName = "stellar.services.nameserver.v1"
        public static let serviceName = "\(packageName).Nameserver"
        public static let info = RPCMethod(serviceName, "Info")
        public static let lookup = RPCMethod(serviceName, "Lookup")
        public static let list = RPCMethod(serviceName, "List")
        public static let create = RPCMethod(serviceName, "Create")
        public static let delete = RPCMethod(serviceName, "Delete")
        public static let ask = RPCMethod(serviceName, "Ask")
    }

    /// The proxy of a node.
    public enum Proxy {
        public static let packageName = "stellar.services.proxy.v1"
        public static let serviceName = "\(packageName).Proxy"
        public static let info = RPCMethod(serviceName, "Info")
        public static let reload = RPCMethod(serviceName, "Reload")
        public static let backends = RPCMethod(serviceName, "Backends")
        public static let config = RPCMethod(serviceName, "Config")
        public static let certificates = RPCMethod(serviceName, "Certificates")
        public static let setCertificate = RPCMethod(serviceName, "SetCertificate")
        public static let logs = RPCMethod(serviceName, "Logs")
        /// New.
        public static let status = RPCMethod(serviceName, "Status")
    }

    /// Subnets, addresses and routes.
    public enum Network {
        public static let packageName = "stellar.services.network.v1"
        public static let serviceName = "\(packageName).Network"
        public static let info = RPCMethod(serviceName, "Info")
        public static let allocateSubnet = RPCMethod(serviceName, "AllocateSubnet")
        public static let getSubnet = RPCMethod(serviceName, "GetSubnet")
        public static let deallocateSubnet = RPCMethod(serviceName, "DeallocateSubnet")
        public static let configure = RPCMethod(serviceName, "Configure")
        public static let subnets = RPCMethod(serviceName, "Subnets")
        public static let allocateIP = RPCMethod(serviceName, "AllocateIP")
        public static let getIP = RPCMethod(serviceName, "GetIP")
        public static let releaseIP = RPCMethod(serviceName, "ReleaseIP")
        public static let addRoute = RPCMethod(serviceName, "AddRoute")
        public static let deleteRoute = RPCMethod(serviceName, "DeleteRoute")
        public static let routes = RPCMethod(serviceName, "Routes")
        public static let overview = RPCMethod(serviceName, "Overview")
        public static let ports = RPCMethod(serviceName, "Ports")
    }

    /// The containers and images of the called node. The service is named `Node`, not `Runtime`.
    public enum Node {
        public static let packageName = "stellar.services.runtime.v1"
        public static let serviceName = "\(packageName).Node"
        public static let info = RPCMethod(serviceName, "Info")
        public static let containers = RPCMethod(serviceName, "Containers")
        public static let container = RPCMethod(serviceName, "Container")
        public static let images = RPCMethod(serviceName, "Images")
        public static let setupContainerNetwork = RPCMethod(serviceName, "SetupContainerNetwork")
        public static let createContainer = RPCMethod(serviceName, "CreateContainer")
        public static let deleteContainer = RPCMethod(serviceName, "DeleteContainer")
        public static let restartContainer = RPCMethod(serviceName, "RestartContainer")
        /// New. Server streaming.
        public static let pullImage = RPCMethod(serviceName, "PullImage")
        /// New.
        public static let deleteImage = RPCMethod(serviceName, "DeleteImage")
    }

    /// Placement without an app.
    public enum Scheduler {
        public static let packageName = "stellar.services.scheduler.v1"
        public static let serviceName = "\(packageName).Scheduler"
        public static let schedule = RPCMethod(serviceName, "Schedule")
    }

    /// The versions of the daemon and of its containerd.
    public enum Version {
        public static let packageName = "stellar.services.version.v1"
        public static let serviceName = "\(packageName).Version"
        public static let version = RPCMethod(serviceName, "Version")
    }
}
