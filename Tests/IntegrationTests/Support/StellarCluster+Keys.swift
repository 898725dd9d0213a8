import FoundationEssentials
import StellarTestKit

extension StellarCluster.Node {
    /// The gossip keys on this node's disk, with the primary key first.
    func gossipKeys() throws -> [Data] {
        try JSONDecoder().decode(
            [Data].self,
            from: Data(contentsOf: URL(filePath: "\(dataDirectory)/gossip-keys.json"))
        )
    }
}
