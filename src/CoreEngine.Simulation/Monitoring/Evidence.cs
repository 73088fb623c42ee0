using System;
using System.Collections.Generic;
using System.Globalization;
using CoreEngine.Model.Certificates;
using CoreEngine.Protocol.Membership;

namespace CoreEngine.Simulation.Monitoring;

/// <summary>
/// Records the replicas' messages and flushes, so that certificates can be verified without consulting any replica.
/// </summary>
/// <remarks>A message counts only for the incarnation that sent it. The voters of a certificate are checked against the
/// configuration that it names; see <see cref="ConfigurationHistory"/>.</remarks>
/// <param name="configurationOf">Maps a leader's term and an epoch to a configuration, or null.</param>
internal sealed class Evidence(Func<ulong, ulong, Configuration?> configurationOf)
{
    private readonly Dictionary<(ulong Term, uint Replica, ulong Incarnation), ulong> _durable = [];
    private readonly Dictionary<(ulong Term, uint Replica, ulong Incarnation), ulong> _rounds = [];
    private readonly HashSet<(ulong Term, uint Candidate, uint Voter, ulong Incarnation)> _votes = [];
    private readonly HashSet<ulong> _terms = [];
    private readonly Dictionary<ulong, ulong> _highest = [];

    /// <summary>Records, from a reply or a flush, that a replica has a term's log durable up to an index.</summary>
    internal void HeldDurably(uint replica, ulong incarnation, ulong term, ulong index)
    {
        Raise(_durable, (term, replica, incarnation), index);
        if (index > _highest.GetValueOrDefault(term))
        {
            _highest[term] = index;
        }
    }

    /// <summary>A replica has confirmed a leader's authority in a round of reads.</summary>
    internal void Confirmed(uint replica, ulong incarnation, ulong term, ulong round) =>
        Raise(_rounds, (term, replica, incarnation), round);

    /// <summary>A replica has voted; a candidate votes for itself.</summary>
    internal void Voted(uint replica, ulong incarnation, ulong term, uint candidate) =>
        _votes.Add((term, candidate, replica, incarnation));

    /// <summary>Some replica holds the index of a term's log on its disk.</summary>
    internal bool IsHeldDurably(ulong term, ulong index) => _highest.GetValueOrDefault(term) >= index;

    /// <returns>The claim that the evidence does not support, or null if the certificate is valid. Its term then has a
    /// leader.</returns>
    internal string? Refute(in AuthorityCertificate proof)
    {
        (ulong term, uint leader) = (proof.Term, proof.Leader);
        Configuration? counted = configurationOf(term, proof.ConfigEpoch);
        if (counted is null || !IsMembers(counted, proof.Voters) || !Majorities.Elect(counted, proof.Voters))
        {
            return NoQuorum(proof.Voters, proof.ConfigEpoch);
        }

        foreach (ConfigurationMember member in counted.Members)
        {
            bool isCounted = ((proof.Voters >> counted.IndexOf(member.Replica)) & 1) != 0;
            if (isCounted && !_votes.Contains((term, leader, member.Replica, member.Incarnation)))
            {
                return string.Create(
                    CultureInfo.InvariantCulture, $"no quorum has voted: replica {member.Replica} never did");
            }
        }

        _terms.Add(term);
        return null;
    }

    /// <returns>The claim that the evidence does not support; null if the certificate is valid.</returns>
    internal string? Refute(in CommitCertificate proof) => Refute(
        proof.Term, proof.ConfigEpoch, proof.Voters, _durable, proof.Index, "held its index durably");

    /// <returns>The claim that the evidence does not support; null if the certificate is valid.</returns>
    internal string? Refute(in ReadCertificate proof) =>
        proof.Proof is ReadProof.QuorumBarrier or ReadProof.ClosedTimestamp
            ? Refute(proof.Term, proof.ConfigEpoch, proof.Voters, _rounds, proof.Round, "confirmed its round")
            : Refute(proof.Term, proof.ConfigEpoch, proof.Voters, _durable, proof.Index, "held its index durably");

    private static bool IsMembers(Configuration configuration, ulong voters) =>
        configuration.Members.Length == 64 || (voters >> configuration.Members.Length) == 0;

    private static string NoQuorum(ulong voters, ulong epoch) => string.Create(
        CultureInfo.InvariantCulture, $"its voters {voters:b} form no quorum of configuration {epoch}");

    private static void Raise(Dictionary<(ulong, uint, ulong), ulong> values, (ulong, uint, ulong) key, ulong value)
    {
        if (value > values.GetValueOrDefault(key))
        {
            values[key] = value;
        }
    }

    private string? Refute(
        ulong term,
        ulong epoch,
        ulong voters,
        Dictionary<(ulong Term, uint Replica, ulong Incarnation), ulong> said,
        ulong least,
        string claim)
    {
        if (!_terms.Contains(term))
        {
            return string.Create(CultureInfo.InvariantCulture, $"nobody was elected in its term {term}");
        }

        Configuration? counted = configurationOf(term, epoch);
        if (counted is null || !IsMembers(counted, voters) || !Majorities.Commit(counted, voters))
        {
            return NoQuorum(voters, epoch);
        }

        for (int i = 0; i < counted.Members.Length; i++)
        {
            ConfigurationMember member = counted.Members[i];
            ulong word = said.GetValueOrDefault((term, member.Replica, member.Incarnation));
            if (((voters >> i) & 1) != 0 && word < least)
            {
                return string.Create(
                    CultureInfo.InvariantCulture,
                    $"replica {member.Replica} never said that it {claim} ({least})");
            }
        }

        return null;
    }
}
