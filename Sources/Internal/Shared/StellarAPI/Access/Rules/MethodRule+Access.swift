import StellarRPC
import SwiftProtobuf

private typealias Access = StellarMethods.Access
private typealias Dashboard = StellarMethods.Dashboard

extension MethodRule {
    /// Joining, logins and the dashboard.
    static let accessRules: [MethodRule] = logins + dashboard

    private static let logins: [MethodRule] = [
        MethodRule(Access.authority, .everyone, .reads, scope: .open),
        MethodRule(Access.join, .everyone, .changesWithoutEvent, scope: .open),
        MethodRule(Access.addresses, .role(.view), .reads, scope: .open),
        MethodRule(Access.credentials, .role(.view), .reads),
        // An admin's dashboard asks for waiting hosts every few seconds.
        MethodRule(Access.status, .role(.admin), .reads, flags: [.quietWithBearerToken]),
        MethodRule(
            Access.admit,
            .role(.admin),
            .changes("admitted node"),
            subject: .of(\AccessAdmitRequest.name),
            flags: [.warnsInMinority]
        ),
        MethodRule(Access.changeWindow, .role(.admin), .changes("changed the admission window")),
        MethodRule(Access.createToken, .role(.admin), .changes("created a token"), flags: [.warnsInMinority]),
        MethodRule(Access.revokeToken, .role(.admin), .changes("revoked a token")),
        MethodRule(Access.grant, .role(.admin), .changes("granted access to"), subject: .of(\AccessGrantRequest.name)),
        MethodRule(
            Access.revoke,
            .role(.admin),
            .changes("revoked the access of"),
            subject: .of(\AccessRevokeRequest.name)
        ),
        MethodRule(
            Access.setSSHAddress,
            .role(.admin),
            .changes("recorded the SSH address of"),
            subject: .of(\AccessSetSSHAddressRequest.node)
        ),
        MethodRule(
            Access.removeNode,
            .role(.admin),
            .changes("removed node"),
            subject: .of(\AccessRemoveNodeRequest.name)
        ),
        MethodRule(Access.changeGossipKey, .role(.admin), .changes("rotated the gossip key")),
        MethodRule(Access.changeAuthority, .role(.admin), .changes("rotated the certificate authority")),
    ]

    private static let dashboard: [MethodRule] = [
        MethodRule(Dashboard.createLink, .role(.view), .changesWithoutEvent, scope: .open, flags: [.carriesSecret]),
        // The gateway checks each HTTP request in the tunnel.
        MethodRule(Dashboard.tunnel, .role(.view), .reads, scope: .open, flags: [.carriesSecret]),
        MethodRule(
            Dashboard.publish,
            .role(.admin),
            .changes("changed the dashboard's host name"),
            subject: .of(\DashboardPublishRequest.host)
        ),
    ]
}
