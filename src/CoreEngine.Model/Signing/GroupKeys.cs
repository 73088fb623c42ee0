using System;

namespace CoreEngine.Model.Signing;

/// <summary>One replica's private keys and the public keys that it trusts. Groups may share an instance.</summary>
public sealed class GroupKeys
{
    // Newest first. The arrays are replaced, never changed, because the engine reads them on its own threads.
    private volatile ISigner[] _signers;
    private volatile IThresholdShare[] _shares = [];

    /// <summary>Combines a replica's private key with the group's root of trust.</summary>
    /// <param name="signer">The private key. It must stay usable until the engine is closed.</param>
    /// <param name="trusted">The initial members' keys. A replica that joins later passes the same ones.</param>
    public GroupKeys(uint replica, ISigner signer, TrustedKeys trusted)
    {
        ArgumentNullException.ThrowIfNull(trusted);
        Member = MemberKey.Create(replica, signer);
        Trusted = trusted;
        _signers = [signer];
    }

    /// <summary>The replica ID.</summary>
    public uint Replica => Member.Replica;

    /// <summary>The group's root of trust.</summary>
    public TrustedKeys Trusted { get; }

    /// <summary>The complete keys of a recent membership, for a HotStuff replica that starts with an empty log. It then
    /// accepts no block until it has a snapshot that they or their successors signed, so that stolen former keys
    /// cannot give it a false history. The default, null, follows the history from <see cref="Trusted"/>.</summary>
    /// <remarks>The state machine must support snapshots. <see cref="Trusted"/> still identifies the group.</remarks>
    public TrustedKeys? Recent { get; init; }

    /// <summary>This replica's newest public key.</summary>
    public MemberKey Member { get; private set; }

    internal ReadOnlySpan<ISigner> Signers => _signers;

    /// <summary>Adds a private key. The replica uses it once a membership change names the returned key.</summary>
    /// <remarks>May be called while groups are open, by one thread at a time.</remarks>
    public MemberKey AddSigner(ISigner signer)
    {
        Member = MemberKey.Create(Replica, signer);
        _signers = [signer, .. Array.FindAll(_signers, held => held.Key != signer.Key)];
        return Member;
    }

    internal void AddShare(IThresholdShare share)
    {
        if (!Array.Exists(_shares, held => held.GroupKey == share.GroupKey))
        {
            _shares = [share, .. _shares];
        }
    }

    internal bool Holds(VerifyingKey key) => Array.Exists(_signers, signer => signer.Key == key);

    /// <summary>Returns the private key that the ring names for this replica, or null if there is none.</summary>
    internal ISigner? SignerFor(KeyRing ring)
    {
        int index = ring.IndexOf(Replica);
        foreach (ISigner signer in _signers)
        {
            if (index >= 0 && signer.Key == ring[index].Key)
            {
                return signer;
            }
        }

        return null;
    }

    /// <summary>Returns the newest share made for exactly the ring's replicas, or null if there is none.</summary>
    internal IThresholdShare? ShareFor(KeyRing ring)
    {
        foreach (IThresholdShare share in _shares)
        {
            bool matches = share.Replicas.Count == ring.Count;
            for (int index = 0; matches && index < ring.Count; index++)
            {
                matches = share.Replicas[index] == ring[index].Replica;
            }

            if (matches)
            {
                return share;
            }
        }

        return null;
    }
}
