using System;
using System.Collections.Generic;
using System.Data.Common;
using System.Globalization;
using System.Text.RegularExpressions;

namespace CoreEngine.Sqlite;

/// <summary>Observes the errors of one command, even if they are caught, and classifies their causes.</summary>
/// <remarks>Microsoft's reader runs a command's remaining statements in Dispose and discards their errors. SQLite has
/// no callback for errors, so this watches the exceptions that are thrown on the command's thread.</remarks>
internal sealed partial class SqlErrors(Action<Exception> onError)
{
    [ThreadStatic]
    private static SqlErrors? _watching;

    private readonly List<Exception> _thrown = [];

    static SqlErrors() => AppDomain.CurrentDomain.FirstChanceException +=
        static (_, thrown) => _watching?.Add(thrown.Exception);

    /// <inheritdoc cref="IsLocal"/>
    internal Exception? LocalFailure => _thrown.Find(IsLocal);

    /// <summary>An error that the driver discarded: its stack trace ends in the reader's Dispose.</summary>
    internal Exception? Discarded => _thrown.Find(static error => EndsInDispose().IsMatch(error.StackTrace ?? ""));

    /// <summary>An error of this replica's disk, memory or locks, which the other replicas may not have.</summary>
    internal static bool IsLocal(Exception error) => error is OutOfMemoryException
        || CodeOf(error) is 3 or 5 or 7 or 8 or 9 or 10 or 11 or 13 or 14 or 15 or 22 or 26;

    /// <summary>SQLite's primary result code, or 0. Microsoft's driver shows it only in the text.</summary>
    internal static int CodeOf(Exception error) => error switch
    {
        DbException { ErrorCode: > 0 and var code } => code & 0xff,
        DbException when Code().Match(error.Message) is { Success: true } match =>
            int.Parse(match.Groups[1].ValueSpan, CultureInfo.InvariantCulture),
        _ => 0,
    };

    /// <summary>The error, perhaps wrapped by an ORM, that follows from a command and the state alone.</summary>
    /// <remarks>SQL that does not compile is the release's fault: another release may apply the same command.</remarks>
    internal static Exception? FindInputError(Exception? error) => error is null ? null : CodeOf(error) switch
    {
        18 or 19 or 20 or 23 => error, // TOOBIG, CONSTRAINT, MISMATCH, AUTH
        1 when !Compiling().IsMatch(error.StackTrace ?? "") || DependsOnInput().IsMatch(error.Message) => error,
        0 when error is InvalidOperationException { Message: "Cannot store 'NaN' values." } => error,
        _ => FindInputError(error.InnerException),
    };

    internal void Start()
    {
        _thrown.Clear();
        _watching = this;
    }

    internal static void Stop() => _watching = null;

    private void Add(Exception error)
    {
        if (error is DbException or InvalidOperationException or OutOfMemoryException)
        {
            _thrown.Add(error);
            onError(error);
        }
    }

    [GeneratedRegex(@"^SQLite Error ([0-9]{1,3}):")]
    private static partial Regex Code();

    [GeneratedRegex(@"SqliteDataReader\.Dispose\(.*\s*\z")]
    private static partial Regex EndsInDispose();

    [GeneratedRegex(@"PrepareAndEnumerateStatements|SQLite3\.Prepare")]
    private static partial Regex Compiling();

    [GeneratedRegex("too many|too large|stack overflow|already exists|duplicate column name|not authorized")]
    private static partial Regex DependsOnInput();
}
