using System;
using System.Collections.Generic;
using System.Data.Common;
using System.Diagnostics.CodeAnalysis;
using System.IO;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Model.Signing;
using CoreEngine.Recipes.Outbox;
using Microsoft.Data.Sqlite;
using Xunit;

namespace CoreEngine.Recipes.Tests.Outbox;

/// <summary>A SQLite file with one row per applied effect, and no constraint that would hide a duplicate.</summary>
/// <remarks>Declare it before the cluster, so that it is disposed last: an idle dispatcher still probes its sink, and
/// each connection creates the file if it is missing.</remarks>
[SuppressMessage("Security", "CA2100", Justification = "the tests' own SQL")]
internal sealed class MailDatabase : IDisposable
{
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("coreengine-outbox-");

    internal MailDatabase() => _ = Column("CREATE TABLE mail (text TEXT, fence BIGINT)");

    /// <summary>Runs after an effect's insert, inside its transaction.</summary>
    internal Action<CertifiedEffect>? OnApply { get; set; }

    internal List<string> Texts => Column("SELECT text FROM mail ORDER BY rowid");

    internal int KeyRows => Column("SELECT key_hash FROM coreengine_outbox_keys").Count;

    internal static async Task InsertAsync(CertifiedEffect effect, DbTransaction transaction, CancellationToken token)
    {
        await using DbCommand command = transaction.Connection!.CreateCommand();
        command.Transaction = transaction;
        command.CommandText = $"INSERT INTO mail (text, fence) VALUES (@text, {effect.Certificate.FencingToken})";
        DbParameter text = command.CreateParameter();
        (text.ParameterName, text.Value) = ("@text", effect.Text);
        _ = command.Parameters.Add(text);
        _ = await command.ExecuteNonQueryAsync(token);
    }

    internal DbConnection Connect() => Open("mail");

    internal SqlEffectSink CreateSink(ClusterId cluster, int batchSize = 256, TrustedKeys? keys = null) =>
        new(cluster, 1, Connect, async (effect, transaction, token) =>
        {
            await InsertAsync(effect, transaction, token);
            OnApply?.Invoke(effect);
        })
        {
            MaxBatchSize = batchSize,
            Keys = keys,
        };

    /// <summary>Each text was applied once, in order for its first letter, and fences never fell.</summary>
    internal void AssertApplied(params IEnumerable<string> texts)
    {
        Assert.Equal(texts.OrderBy(text => text[0]), Texts.OrderBy(text => text[0]));
        Assert.Equal(
            Column("SELECT fence FROM mail ORDER BY fence"), Column("SELECT fence FROM mail ORDER BY rowid"));
    }

    internal void Copy(string from, string to)
    {
        using SqliteConnection source = Open(from);
        using SqliteConnection target = Open(to);

        // Unlike a statement, a backup does not wait for locks.
        Assert.True(SpinWait.SpinUntil(() => TryBackUp(source, target), OutboxCluster.Limit));
    }

    internal List<string> Column(string sql)
    {
        using SqliteConnection connection = Open("mail");
        using var command = new SqliteCommand(sql, connection);
        using SqliteDataReader reader = command.ExecuteReader();
        List<string> values = [];
        while (reader.Read())
        {
            values.Add(reader.GetString(0));
        }

        return values;
    }

    public void Dispose() => _directory.Delete(recursive: true);

    private static bool TryBackUp(SqliteConnection source, SqliteConnection target)
    {
        try
        {
            source.BackupDatabase(target);
            return true;
        }
        catch (SqliteException error) when (error.SqliteErrorCode == 5)
        {
            return false;
        }
    }

    private SqliteConnection Open(string name)
    {
        var connection = new SqliteConnection($"Data Source={Path.Combine(_directory.FullName, name)};Pooling=false");
        connection.Open();
        using var command = new SqliteCommand("PRAGMA synchronous = OFF; PRAGMA journal_mode = MEMORY", connection);
        _ = command.ExecuteNonQuery();
        return connection;
    }
}
