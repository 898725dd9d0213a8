package import StellarCore
package import StellarPlanning

extension PortNode {
    package init(_ view: NodeView, addresses: NodeAddresses?) {
        let node: Node = Node(id: view.id, address: view.address, labels: view.labels)
        self.init(node, local: addresses?.local ?? [], public: addresses?.public ?? [])
    }
}

extension StoreBackend {
    /// The cluster's members, including those that are down and will open their ports when they return.
    ///
    /// - Parameter views: The nodes that gossip reports, with their current labels.
    package func portNodes(_ views: [NodeView]) -> [PortNode] {
        members(given: views).map { portNode($0) }
    }

    /// This node, with its current labels.
    package func portNode(own: Node) -> PortNode { portNode(labeled([.itself(own)])[0]) }

    private func portNode(_ view: NodeView) -> PortNode { PortNode(view, addresses: addresses(of: view.id)) }
}
