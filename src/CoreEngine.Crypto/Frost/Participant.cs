using System;
using System.Buffers.Binary;
using System.Collections.Generic;
using System.Numerics;
using System.Security.Cryptography;
using CoreEngine.Model;

namespace CoreEngine.Crypto.Frost;

/// <summary>Signs one message for one coordinator. It always holds exactly one unused nonce.</summary>
internal sealed class Participant
{
    private const int RequestHeaderBytes = Digest.Bytes + sizeof(ulong);

    private readonly FrostShare _share;
    private readonly byte[] _message;
    private Nonce _nonce;
    private int _requestsLeft;

    internal Participant(FrostShare share, byte[] message)
    {
        _share = share;
        _message = message;
        _nonce = share.CreateNonce();
        Reply = _nonce.Commitment.ToArray();

        // Each failed session of an honest coordinator holds up a member or uses one of that member's restarts.
        _requestsLeft = (Coordinator.RestartsMax + 1) * share.Replicas.Count;
    }

    /// <summary>The latest reply. It also answers duplicate requests, and those made before a restart.</summary>
    internal byte[] Reply { get; private set; }

    /// <summary>Signs if the request names the unused nonce. Returns false if it is invalid or over budget.</summary>
    internal bool Receive(ReadOnlySpan<byte> request)
    {
        if (request.Length != RequestHeaderBytes + (_share.Threshold * Commitment.Bytes)
            || Digest.Read(request) != Digest.Of(_message))
        {
            return false;
        }

        ulong signers = BinaryPrimitives.ReadUInt64LittleEndian(request[Digest.Bytes..]);
        ulong own = 1UL << _share.Index;
        if (BitOperations.PopCount(signers) != _share.Threshold
            || BitOperations.Log2(signers) >= _share.Replicas.Count || (signers & own) == 0)
        {
            return false;
        }

        int offset = RequestHeaderBytes + (BitOperations.PopCount(signers & (own - 1)) * Commitment.Bytes);
        bool isCurrent = request[offset..].StartsWith(_nonce.Commitment.ToArray());
        return !isCurrent || (_requestsLeft > 0 && Sign(request, signers));
    }

    private bool Sign(ReadOnlySpan<byte> request, ulong signers)
    {
        _requestsLeft--;
        List<Commitment> commitments = [];
        for (int offset = RequestHeaderBytes; signers != 0; signers &= signers - 1, offset += Commitment.Bytes)
        {
            uint signer = _share.Replicas[BitOperations.TrailingZeroCount(signers)];
            if (Commitment.Read(signer, request[offset..]) is not { } commitment)
            {
                return false;
            }

            commitments.Add(commitment);
        }

        Scalar signed = _share.Sign(new SigningPackage(_share.GroupPoint, commitments, _message), _nonce);
        _nonce = _share.CreateNonce();
        Reply = [.. _nonce.Commitment.ToArray(), .. SHA256.HashData(request), .. signed];
        return true;
    }
}
