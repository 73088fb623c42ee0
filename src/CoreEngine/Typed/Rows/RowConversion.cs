using System;
using System.IO;
using System.Text.Json;
using System.Text.Json.Nodes;
using CoreEngine.Typed.Codecs;

namespace CoreEngine.Typed.Rows;

/// <summary>How this release reads a table's rows of another shape. Thread-safe.</summary>
internal sealed class RowConversion
{
    private readonly TableCodec _table;
    private readonly ShapeFit _fit;
    private readonly Func<JsonNode?, JsonNode?>[] _migrations;
    private readonly string? _lack;

    internal RowConversion(TableCodec table, StoredShape stored)
    {
        RowMigrations migrations = table.Schema.RowMigrations;
        Shape? writer = Shape.Parse(stored.Bytes);
        (_table, _fit) = (table, new(writer ?? Shape.Any, table.Shape));
        _migrations = RowDefaults.Interleave(table, stored);
        Migrates = stored.Migrations < migrations.CountOf(table.Name);
        _lack = writer is null
            ? "their shape is from a later CoreEngine"
            : migrations.FindLack(stored) ?? _fit.Renumbering;
    }

    /// <summary>Every row fits, so none has to be checked.</summary>
    internal bool IsTotal => _fit.IsTotal && _migrations is [] && _lack is null;

    /// <summary>Only then can a stored row have data that this release does not see.</summary>
    internal bool Migrates { get; }

    private bool IsRewritten => _migrations is not [] || _fit.ChangesComparers;

    /// <summary>Returns what the codec can read, for a row that has no loss.</summary>
    /// <exception cref="InvalidDataException">It has one.</exception>
    internal ReadOnlySpan<byte> Convert(ReadOnlySpan<byte> json) =>
        IsRewritten ? Rewrite(json) : _fit.DropsMembers ? _fit.Strip(json) : json;

    /// <returns>The member and the cause, or null.</returns>
    internal string? FindLoss(ReadOnlySpan<byte> json)
    {
        if ((_lack ?? (_migrations is [] ? _fit.FindLoss(json) : null)) is { } loss)
        {
            return loss;
        }

        try
        {
            if (IsRewritten || _fit.ChangesTypes)
            {
                _table.Decode(Convert(json));
            }

            return null;
        }
        catch (Exception error) when (error is InvalidDataException or JsonException)
        {
            return error.Message.TrimEnd('.');
        }
    }

    private ReadOnlySpan<byte> Rewrite(ReadOnlySpan<byte> json)
    {
        try
        {
            return StateJson.AdaptRow(json, _fit.Writer, _fit.Reader, _migrations);
        }
        catch (Exception error) when (error is not (OutOfMemoryException or InvalidDataException))
        {
            // The application's code may throw anything.
            throw new InvalidDataException($"a migration threw {error.GetType().Name}: {error.Message}", error);
        }
    }
}
