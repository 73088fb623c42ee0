using System.Collections.Immutable;
using Microsoft.CodeAnalysis;

namespace CoreEngine.Analyzers;

/// <summary>The rules. Each has an entry in docs/reference/warnings.md, and is listed in CoreEngine.targets.</summary>
internal static class Rules
{
    internal static readonly DiagnosticDescriptor Failure = Rule(
        "CE1000", "The checks failed", "CoreEngine could not check '{0}': {1}. Report this as a bug in CoreEngine.");

    internal static readonly DiagnosticDescriptor Clock = Rule(
        "CE1001", "A command reads the clock",
        "'{0}' in '{1}' depends on this machine's clock or time zone, so replicas and replays differ. Use "
        + "context.Time, or put the time in the command.");

    internal static readonly DiagnosticDescriptor Randomness = Rule(
        "CE1002", "A command uses a random value",
        "'{0}' in '{1}' gives another value on each replica and in each replay. Use context.NewGuid() or "
        + "context.Random, or put the value in the command.");

    internal static readonly DiagnosticDescriptor HashCode = Rule(
        "CE1003", "A command uses a hash code",
        "'{0}' in '{1}' gives another value in each process. Hash the value's bytes with a fixed algorithm, such as "
        + "SHA256.");

    internal static readonly DiagnosticDescriptor Concurrency = Rule(
        "CE1004", "A command starts concurrent work",
        "'{0}' in '{1}' makes the result depend on timing. Do the work on the calling thread, or in a leader service.");

    internal static readonly DiagnosticDescriptor InputOutput = Rule(
        "CE1005", "A command uses files, the network, a setting or the environment",
        "'{0}' in '{1}' runs on every replica and again in each replay. Put its input in the command, and send its "
        + "output through an outbox.");

    internal static readonly DiagnosticDescriptor Culture = Rule(
        "CE1006", "A command depends on the current culture",
        "'{0}' in '{1}' depends on this machine's language setting. Use CultureInfo.InvariantCulture or an ordinal "
        + "comparison.");

    internal static readonly DiagnosticDescriptor OutsideState = Rule(
        "CE1007", "A command changes data outside the state",
        "'{1}' changes '{0}', which no snapshot stores, so a restart loses it. Move it into the replicated state.");

    internal static readonly DiagnosticDescriptor HashOrder = Rule(
        "CE1008", "A command depends on the order of a hash table",
        "'{1}' depends on the order of '{0}', which differs between replicas and after a restart. Sort the items by "
        + "a unique key first, or use a sorted collection.");

    internal static readonly DiagnosticDescriptor LateRejection = Rule(
        "CE1009", "A command is rejected after a change",
        "'{1}' can reject the command after it has changed '{0}', and the change is not undone. Make every check "
        + "before the first change.");

    internal static readonly DiagnosticDescriptor QueryChanges = Rule(
        "CE1010", "A query changes the state",
        "The query changes '{0}' on this replica only. Propose a command instead.");

    internal static readonly DiagnosticDescriptor QueryExposes = Rule(
        "CE1011", "A query returns mutable state",
        "The query returns '{0}', which later commands change while the caller reads it. Return a copy that shares "
        + "no mutable object with the state.");

    internal static readonly DiagnosticDescriptor Identity = Rule(
        "CE1014", "A replicated class depends on an object's identity",
        "'{0}' in '{1}' depends on two references to one object, but a snapshot restores a copy. Compare keys or enum "
        + "values, store a copy of a static collection, and read a field at each use.");

    internal static readonly DiagnosticDescriptor UntypedEndpoint = Rule(
        "CE1015", "An endpoint does not declare its return type",
        "ASP.NET Core's request delegate generator cannot see the generated '{0}', so its code may not compile. "
        + "Declare the lambda's return type, as in 'async Task<IResult> (...) =>'.");

    internal static readonly DiagnosticDescriptor DirectCall = Reworded(
        QueryChanges, "'{0}' is a command, and a call on Machine bypasses the log. Call {0}Async on the group.");

    internal static readonly DiagnosticDescriptor OutsideWork = Reworded(
        Concurrency,
        "'{0}' in '{1}' runs code outside the command's transaction, which may fail or run again. Use tables only on "
        + "the command's thread, and start other work through an outbox.");

    internal static readonly DiagnosticDescriptor OutsideWrite = Reworded(
        InputOutput,
        "'{0}' in '{1}' is not undone if the command fails, and is repeated if the command runs again. Send it "
        + "through an outbox.");

    internal static readonly DiagnosticDescriptor OutsideTransaction = Reworded(
        OutsideState,
        "'{1}' changes '{0}', which is not replicated, and is not undone if the command fails. Move it into a stored "
        + "field or a table.");

    internal static readonly DiagnosticDescriptor QueryChangesTable = Reworded(
        QueryChanges, "The query sets or removes a row of '{0}', which throws. Make the change in a command.");

    internal static readonly DiagnosticDescriptor StaleCapture = Reworded(
        Identity,
        "'{0}' in '{1}' keeps a stored field's initial object, but commands and queries get copies of the field. Read "
        + "the field at each use.");

    internal static readonly DiagnosticDescriptor ComparedCopy = Reworded(
        Identity,
        "'{0}' in '{1}' compares an object or a record's collection by reference, but rows, fields and arguments are "
        + "copies. Compare keys, enum values or the items.");

    internal static readonly ImmutableArray<DiagnosticDescriptor> All =
    [
        Failure, Clock, Randomness, HashCode, Concurrency, InputOutput, Culture, OutsideState, HashOrder, LateRejection,
        QueryChanges, QueryExposes, Identity, UntypedEndpoint,
    ];

    private static DiagnosticDescriptor Rule(string id, string title, string message) =>
        new(id, title, message, "CoreEngine", DiagnosticSeverity.Warning, isEnabledByDefault: true);

    /// <summary>The same ID for another cause, such as one in a transactional class.</summary>
    private static DiagnosticDescriptor Reworded(DiagnosticDescriptor rule, string message) =>
        Rule(rule.Id, $"{rule.Title}", message);
}
