/// How the daemon treats the methods that clients already rely on. A new method needs no line here.
///
/// A line has the method and its role, and then whatever applies of these:
/// - `retired=`: a replaced or removed node refuses the call, as a change or as a read.
/// - The text of the call's event, and `download` if a call that is cut short has one too.
/// - `subject=` and `apps=`: what is logged and checked, for a request whose fields contain their own names.
/// - `open`: a login that is limited to apps may call the method, and `filtered` if it sees a part of the response.
/// - The flags, and `verifiesNode` for a method of the view role before which a client verifies the node.
let recordedMethods = """
    Access/Addresses view open
    Access/Admit admin retired=change 'admitted node' subject=name.part warnsInMinority
    Access/Authority everyone open
    Access/ChangeAuthority admin retired=change 'rotated the certificate authority'
    Access/ChangeGossipKey admin retired=change 'rotated the gossip key'
    Access/ChangeWindow admin retired=change 'changed the admission window'
    Access/CreateToken admin retired=change 'created a token' warnsInMinority
    Access/Credentials view
    Access/Grant admin retired=change 'granted access to' subject=name.part
    Access/Join everyone open
    Access/RemoveNode admin retired=change 'removed node' subject=name.part
    Access/Revoke admin retired=change 'revoked the access of' subject=name.part
    Access/RevokeToken admin retired=change 'revoked a token'
    Access/SetSSHAddress admin retired=change 'recorded the SSH address of' subject=node
    Access/Status admin quietWithBearerToken
    Application/Create deploy retired=change subject=name.part apps=name.part
    Application/Delete deploy retired=change subject=name.part apps=name.part freesSpace
    Application/Get view retired=read apps=name.part
    Application/History view retired=read apps=name.part
    Application/List view retired=read open filtered
    Application/Plan deploy retired=change apps=create,scale,delete,rollback filtered
    Application/Rebalance admin retired=change subject=name.part
    Application/Restart deploy retired=change subject=name.part apps=name.part
    Application/Rollback deploy retired=change subject=name.part apps=name.part
    Application/Scale deploy retired=change subject=name.part apps=name.part
    Application/Start deploy retired=change subject=name.part apps=name.part
    Application/Stop deploy retired=change subject=name.part apps=name.part freesSpace
    Application/Why view retired=read apps=name.part
    Backups/List admin
    Backups/PlanRestore admin retired=read subject=name.part
    Backups/Reinstate admin 'reinstated a replaced or removed node'
    Backups/Restore admin retired=change 'restored a backup of' subject=name.part
    Backups/RestoreCluster admin retired=change 'ran a restore of the cluster'
    Backups/Run admin 'made a backup'
    Backups/Setup admin retired=change 'changed the backup settings'
    Backups/Verify admin 'verified the backups'
    Cluster/ChangeQuarantine admin retired=change 'reviewed quarantined changes'
    Cluster/CheckRemoval admin
    Cluster/Converge view
    Cluster/Evict admin retired=change 'evicted node' subject=node
    Cluster/Forget admin retired=change 'forgot node' subject=node
    Cluster/Health view open filtered
    Cluster/Label admin retired=change 'changed the labels of' subject=node warnsInMinority
    Cluster/Nodes view open
    Cluster/Peers view open
    Cluster/Quarantine view
    Cluster/RoundTrips view open
    Cluster/Schedule admin retired=change 'changed the scheduling of' subject=node: drain warnsInMinority quietWithoutSubject
    Cluster/Status view open filtered
    Dashboard/CreateLink view open verifiesNode
    Dashboard/Publish admin retired=change 'changed the dashboard's host name' subject=host
    Dashboard/Tunnel view open verifiesNode
    Health/Health view open filtered
    Images/Delete admin retired=change 'removed image' subject=name.part freesSpace
    Images/List view open filtered
    Images/Login admin retired=change 'logged in to registry' subject=registry
    Images/Logins view
    Images/Logout admin retired=change 'logged out of registry' subject=registry
    Images/LookUp deploy retired=change apps=app
    Images/Platforms view open
    Images/Prune admin retired=change 'pruned images' subject=in a dry run freesSpace
    Images/Pull deploy retired=change 'pulled image' subject=image
    Images/Push deploy retired=change 'pushed image' subject=name.part open
    Images/Versions deploy retired=change apps=app
    Jobs/List view retired=read open
    Jobs/Logs view apps=name.part oftenIdle
    Jobs/Start deploy retired=change 'started job' subject=name.part apps=name.part
    Monitor/AddReceiver admin retired=change 'added an alert receiver'
    Monitor/Alerts view open filtered
    Monitor/DeleteReceiver admin retired=change 'removed alert receiver' subject=name.part
    Monitor/History view apps=app
    Monitor/Metrics view
    Monitor/Risks view open filtered
    Monitor/TestReceiver admin retired=change 'tested alert receiver' subject=name.part
    Nameserver/Create admin retired=change 'created DNS record' subject=name.part
    Nameserver/Delete admin retired=change 'deleted DNS record' subject=name.part
    Nameserver/List view
    Nameserver/Lookup view
    Nameserver/Resolve view apps=app filtered
    Network/AllocateIP admin 'called Network/AllocateIP' quietOnUnixSocket
    Network/GetIP view
    Network/GetSubnet view open
    Network/Overview view open
    Network/Ports view open filtered
    Network/ReleaseIP admin 'called Network/ReleaseIP' quietOnUnixSocket
    PeerApps/Apply node
    PeerApps/ConfirmRoutes node
    PeerApps/Newest node
    PeerApps/Prepare node
    PeerApps/Resolve node
    PeerApps/Restart node
    PeerApps/Store node
    PeerBackups/Perform node
    PeerImages/Claim node
    PeerImages/Find node
    PeerImages/Keep node
    PeerImages/Read node
    PeerImages/Remove node
    PeerImages/Rsync node
    PeerNode/Admit node subject=name.part
    PeerNode/ChangeAuthority node
    PeerNode/ChangeKeys node
    PeerNode/ChangeQuarantine node
    PeerNode/CheckAddress node
    PeerNode/Drain node
    PeerNode/ExchangeTunnels node
    PeerNode/FindHostPaths node
    PeerNode/Forget node
    PeerNode/GossipKeys node
    PeerNode/Health node
    PeerNode/History node
    PeerNode/Images node
    PeerNode/Keys node
    PeerNode/Lease node
    PeerNode/Leave node
    PeerNode/Memory node
    PeerNode/Quarantine node
    PeerNode/RoundTrips node
    PeerNode/StoreStatus node
    PeerNode/TakenPorts node
    PeerNode/Usage node
    PeerNode/VolumeSizes node
    PeerNode/WaitingHosts node
    PeerStore/Exchange node oftenIdle
    PeerStore/Seen node
    PeerVolumes/Perform node
    PeerVolumes/Receive node
    PeerVolumes/Snapshot node
    Proxy/Backends view open
    Proxy/Certificates view open
    Proxy/Config admin
    Proxy/Logs view apps=app
    Proxy/SetCertificate admin retired=change 'changed the certificate of' subject=host
    Proxy/Status view open
    Replicas/Events view apps=names
    Replicas/Exec deploy retired=change subject=image apps=
    Replicas/Forward deploy retired=change subject=name.part:80 apps=name.part
    Replicas/Logs view apps=names oftenIdle
    Replicas/Usage view open filtered
    Secrets/Delete deploy retired=change 'deleted secret' subject=name.part apps=name
    Secrets/List view retired=read open
    Secrets/Set deploy retired=change 'set secret' subject=name.part apps=name
    Version/Version view open
    Volumes/Backup deploy 'downloaded the data of' download subject=name.part apps=name.part
    Volumes/Copy deploy retired=change 'copied the data of' subject=name.part apps=name.part warnsInMinority
    Volumes/Create deploy retired=change 'created volume' subject=name.part apps=name.part warnsInMinority
    Volumes/Delete deploy retired=change 'deleted volume' subject=name.part apps=name.part freesSpace warnsInMinority
    Volumes/Ingest admin retired=change 'called Volumes/Ingest' subject=name.part apps=name.part warnsInMinority
    Volumes/List view retired=read open filtered
    Volumes/Move deploy retired=change 'moved the data of' subject=name.part apps=name.part warnsInMinority
    Volumes/Promote deploy retired=change 'promoted a copy of' subject=name.part apps=name.part warnsInMinority
    Volumes/Purge admin retired=change 'purged data of volume' subject=name.part apps=name.part freesSpace warnsInMinority
    Volumes/Rename deploy retired=change 'renamed volume' subject=name.part apps=name.part warnsInMinority
    Volumes/Reset deploy retired=change 'reset the data of' subject=name.part apps=name.part warnsInMinority
    Volumes/Restore admin retired=change 'restored the data of' subject=name.part apps=name.part warnsInMinority
    Volumes/Seed deploy retired=change 'called Volumes/Seed' subject=name.part apps=name.part
    Volumes/Undelete deploy retired=change 'undeleted volume' subject=name.part apps=name.part warnsInMinority
    grpc.health.v1.Health/Check view open
    grpc.health.v1.Health/Watch view open
    grpc.reflection.v1.ServerReflection/ServerReflectionInfo view open
    grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo view open
    """
