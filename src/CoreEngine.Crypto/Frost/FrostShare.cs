using System;
using System.Buffers.Binary;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Security.Cryptography;
using CoreEngine.Model;
using CoreEngine.Model.Signing;

namespace CoreEngine.Crypto.Frost;

/// <summary>A share of a FROST key. The threshold is the Byzantine quorum, and identifiers are replica IDs.</summary>
/// <remarks>Encoding: count u8, own index u8, secret, the replica IDs as u32, the polynomial's commitment.</remarks>
internal sealed class FrostShare(uint[] replicas, int index, Scalar secret, Point[] commitment) : IThresholdShare
{
    private const string Label = "COREENGINE FROST SHARE";
    private const int HeaderBytes = 2 + Scalar.Bytes;

    private readonly Lazy<Point>?[] _publicShares = new Lazy<Point>?[Limits.ReplicasMax];

    public VerifyingKey GroupKey => VerifyingKey.Read(commitment[0]);

    public int Threshold => commitment.Length;

    public IReadOnlyList<uint> Replicas => replicas;

    internal int Index => index;

    internal uint Replica => replicas[index];

    internal Point GroupPoint => commitment[0];

    public IThresholdSigner Start(IThresholdHost host) => new FrostSigner(this, host);

    /// <summary>Splits a new key as a trusted dealer (RFC 9591, appendix C).</summary>
    /// <param name="replicas">Nonzero and ascending.</param>
    internal static FrostShare[] Deal(uint[] replicas)
    {
        Invariant.Holds(AreIdentifiers(replicas));
        Scalar[] secrets = [.. Enumerable.Range(0, KeyRing.QuorumOf(replicas.Length)).Select(_ => Scalar.Random())];
        Point[] points = Polynomial.Commit(secrets);
        FrostShare[] shares =
            [.. replicas.Select((id, at) => new FrostShare(replicas, at, Polynomial.Evaluate(secrets, id), points))];
        Array.Clear(secrets);
        return shares;
    }

    internal static FrostShare FromPem(string text) => Read(Pem.ReadOne(text, Label))
        ?? throw new InvalidDataException("The share is corrupt. Restore it, or create a new threshold key.");

    /// <summary>Returns null unless the bytes hold a share that matches its commitment.</summary>
    internal static FrostShare? Read(ReadOnlySpan<byte> bytes)
    {
        if (bytes is not [<= Limits.ReplicasMax and var count, var own, ..] || own >= count
            || bytes.Length != HeaderBytes + (count * sizeof(uint)) + (KeyRing.QuorumOf(count) * Point.Bytes))
        {
            return null;
        }

        uint[] ids = new uint[count];
        ReadOnlySpan<byte> rest = bytes[HeaderBytes..];
        for (int at = 0; at < count; at++, rest = rest[sizeof(uint)..])
        {
            ids[at] = BinaryPrimitives.ReadUInt32LittleEndian(rest);
        }

        return AreIdentifiers(ids) && Scalar.TryRead(bytes[2..], out Scalar value)
            && Point.ReadAll(rest) is { } points && Polynomial.IsShare(points, ids[own], value)
            ? new FrostShare(ids, own, value, points)
            : null;
    }

    internal string ExportPem() => Pem.Write(Label, ToArray());

    internal byte[] ToArray() =>
    [
        (byte)replicas.Length, (byte)index, .. secret,
        .. replicas.SelectMany(static id => Scalar.From(id).ToArray()[..sizeof(uint)]),
        .. commitment.SelectMany(static point => point.ToArray()),
    ];

    internal int IndexOf(uint replica) => Array.IndexOf(replicas, replica);

    internal Point PublicShare(int member) =>
        (_publicShares[member] ??= new(() => Polynomial.Evaluate(commitment, replicas[member]))).Value;

    internal Nonce CreateNonce() => new(Replica, secret, RandomNumberGenerator.GetBytes(Nonce.RandomBytes));

    internal Scalar Sign(SigningPackage package, Nonce nonce) => package.Sign(nonce, secret);

    private static bool AreIdentifiers(uint[] ids) => ids.Prepend(0u).Zip(ids).All(pair => pair.First < pair.Second);
}
