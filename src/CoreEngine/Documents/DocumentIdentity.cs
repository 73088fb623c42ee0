using System;
using CoreEngine.Model;
using CoreEngine.Protocol.Crdt;

namespace CoreEngine.Documents;

/// <summary>Identifies a document across replicas and restarts.</summary>
internal sealed record DocumentIdentity(ClusterId Cluster, uint Id, string Name)
{
    /// <summary>Distinguishes a named document from deleted ones of the same name; 0 for a numbered one.</summary>
    internal ulong Generation { get; init; }

    public override string ToString() => Generation == 0
        ? DocumentLabel.Of(Id, Name)
        : DocumentLabel.Of(Name) + (Generation > 1 ? $" (created again after deletion {Generation / 2})" : "");

    /// <summary>Throws if an object or change has an owner other than this document.</summary>
    internal void VerifyOwns(DocumentIdentity? owner)
    {
        if (owner is not null && owner != this)
        {
            throw new ArgumentException(
                $"The object belongs to {owner}{(owner.Cluster == Cluster ? "" : " of another cluster")}, not to "
                + $"{this}. A change, condition or watch can only use objects of its own document.");
        }
    }
}
