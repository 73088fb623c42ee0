using CoreEngine.Model;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Simulation.Monitoring;

namespace CoreEngine.Simulation.Documents;

/// <summary>Checks acknowledged receipts against what the replicas hold, independently of how they were made.</summary>
internal sealed class ReceiptChecker(World world, HeldChecker held)
{
    /// <summary>The number of checked receipts for changes that had nothing to write.</summary>
    internal long Unchanged { get; private set; }

    /// <summary>An acknowledged change has taken effect, and its token implies everything that it saw.</summary>
    /// <param name="before">The replica's state when the change was submitted.</param>
    /// <param name="mustWrite">Whether the change has an effect in any state, as an increment does.</param>
    internal void Acknowledged(
        SimulatedReplica replica, in DocumentReceipt receipt, VersionVector before, bool mustWrite)
    {
        Dot dot = receipt.Coordinate.Dot;
        Unchanged += dot.IsValid ? 0 : 1;
        world.Check(
            Monitor.DocumentReceipt,
            receipt.Token.IsValid && (dot.IsValid ? !before.Covers(dot.Value) : !mustWrite),
            $"replica {replica.Id} acknowledged a change as {dot}, which is not a new event after {before}");
        VersionVector basis = WithoutRetired(before);
        foreach (SimulatedReplica other in world.Replicas)
        {
            if (other.Document is { IsOpen: true } part && receipt.Token.IsCoveredBy(part.State.Vector))
            {
                world.Check(
                    Monitor.DocumentReceipt,
                    part.State.Vector.Includes(basis),
                    $"replica {other.Id} satisfies a token with {part.State.Vector}, but the change saw {basis}");
            }
        }
    }

    /// <summary>Confirmed copies include everything that the change saw, even if it wrote nothing.</summary>
    internal void Copied(SimulatedReplica replica, VersionVector before, int copies)
    {
        VersionVector basis = WithoutRetired(before);
        for (int actor = 0; actor < basis.Length; actor++)
        {
            world.Check(
                Monitor.DocumentReceipt,
                basis[actor] == 0 || held.Holders(new Dot(actor, basis[actor])) >= copies,
                $"replica {replica.Id} confirmed {copies} copies, but fewer hold event {actor}:{basis[actor]}");
        }
    }

    /// <summary>The events of a retired actor may be discarded and reapplied under another ID.</summary>
    private VersionVector WithoutRetired(VersionVector vector)
    {
        var live = new VersionVector(vector);
        foreach (SimulatedReplica replica in world.Replicas)
        {
            foreach (int actor in replica.Document?.State.Ends.Keys ?? [])
            {
                live[actor] = 0;
            }
        }

        return live;
    }
}
