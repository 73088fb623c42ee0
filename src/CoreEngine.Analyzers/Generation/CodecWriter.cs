using System.Collections.Generic;
using System.Linq;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.CSharp.Syntax;

namespace CoreEngine.Analyzers.Generation;

/// <summary>Writes the nested class that holds a serializer for each type that a replicated class uses.</summary>
internal sealed class CodecWriter
{
    internal const string ClassName = "GeneratedSerializers";

    /// <summary>The member through which other projects store a type.</summary>
    internal const string Exported = "GeneratedSerializer";

    /// <summary>Ends the search in a generic type that contains ever larger instances of itself.</summary>
    private const int NameLengthMax = 2000;

    private readonly Unit _unit;
    private readonly HashCodes _hashCodes;
    private readonly Dictionary<string, string> _names = [];
    private readonly Dictionary<ISymbol, Enumeration?> _enumerations = new(Symbols.Comparer);

    /// <summary>Each serializer follows those that it needs. Objects get their fields only afterwards.</summary>
    private readonly List<string> _members = [];
    private readonly List<string> _statements = [];

    internal CodecWriter(Unit unit)
    {
        (_unit, Initializers) = (unit, new(unit));
        Objects = new(unit, this);
        _hashCodes = new(unit, Initializers);
    }

    internal Initializers Initializers { get; }

    internal ObjectWriter Objects { get; }

    public override string ToString() => Code.Block(
        $"private static class {ClassName}", [.. _members, Code.Block($"static {ClassName}()", _statements)]);

    /// <summary>Returns an expression for a type's serializer.</summary>
    /// <param name="member">The field, parameter or method that has this type, or a collection of it.</param>
    internal string Of(ITypeSymbol type, ISymbol member)
    {
        if (!type.IsReferenceType)
        {
            string value = OfAny(type, member);
            return _hashCodes.IsCache(member) ? Declare(Code.Of(type), $"{Code.Model}.Cache({value})", out _) : value;
        }

        ITypeSymbol plain = type.WithNullableAnnotation(NullableAnnotation.NotAnnotated);
        string codec = OfInstances(plain, member) ?? OfAny(plain, member);
        return type.NullableAnnotation == NullableAnnotation.NotAnnotated && codec is not "null"
            ? Declare(Code.Of(plain), $"{Code.Model}.NotNull({codec})", out _)
            : codec;
    }

    /// <summary>The same without a check for null.</summary>
    internal string OfAny(ITypeSymbol type, ISymbol member)
    {
        if (type.TypeKind != TypeKind.Error && !_unit.CanUse(type) && !_unit.Project.Declares(type)
            && (!_unit.Project.Declares(member) || !_unit.CanUse(type.OriginalDefinition)))
        {
            return _unit.CannotStoreSite(
                $"it can hold a '{type}', which is not public. Copy the data that you need into a record of your own. "
                + "Or make that type public, if the library is yours.");
        }

        if (FindObstacle(type) is { } obstacle)
        {
            return _unit.CannotStore(member, obstacle);
        }

        _hashCodes.RequireNoneStored(type);
        string? creation = Scalars.CodecOf(type) ?? type switch
        {
            INamedTypeSymbol { TypeKind: TypeKind.Enum } choice => OfEnum(choice, member),
            _ when type.WithoutNullable() is { } inner && !inner.Is(type) =>
                $"{Code.Model}.Optional<{Code.Of(inner)}>({Of(inner, member)})",
            _ when CollectionKind.Of(type) is { } kind => OfCollection(type, kind, member),
            _ when !_unit.Project.Declares(type) && type.GetMembers(Exported).Any() => $"{Code.Of(type)}.{Exported}",
            _ => null,
        };
        return creation is null ? Objects.Of(type, member) : Declare(Code.Of(type), creation, out _);
    }

    internal string Declare(string type, string creation, out bool isNew)
    {
        isNew = !_names.TryGetValue(type + creation, out string? name);
        if (isNew)
        {
            _names[type + creation] = name = $"S{_names.Count}";
            _members.Add($"internal static readonly global::CoreEngine.ISerializer<{type}> {name} = {creation};");
        }

        return $"{ClassName}.{name}";
    }

    /// <param name="write">Makes the declaration from a new name, which is returned.</param>
    internal string AddMember(System.Func<string, string> write)
    {
        string name = $"A{_members.Count}";
        _members.Add(write(name));
        return name;
    }

    internal void AddStatement(string statement) => _statements.Add(statement);

    /// <summary>The first name of a number is stored, so those that are defined by another come last.</summary>
    private static int AliasRank(IFieldSymbol value) =>
        (value.DeclaringSyntaxReferences.FirstOrDefault()?.GetSyntax() as EnumMemberDeclarationSyntax)?.EqualsValue
            ?.Value switch
        {
            IdentifierNameSyntax or MemberAccessExpressionSyntax => 2,
            { } computed when computed.DescendantNodes().OfType<IdentifierNameSyntax>().Any() => 1,
            _ => 0,
        };

    private string? FindObstacle(ITypeSymbol type) => type switch
    {
        { TypeKind: TypeKind.Error } => $"the type '{type}' is unknown, or comes from another source generator.",
        _ when type.IsTable() => TableRules.Misplaced,
        _ when !_unit.CanUse(type) => $"'{_unit.Type.Name}' cannot use the type '{type}'. Make it internal.",
        { Name: "JsonElement" } when _unit.KeepsJsonFormat =>
            "a JSON context wrote a JsonElement as nested JSON, and a replicated class stores its text. Use a string.",
        _ when Code.Of(type).Length > NameLengthMax => $"'{type.Name}' contains ever larger instances of itself.",
        _ => null,
    };

    private string OfEnum(INamedTypeSymbol type, ISymbol member)
    {
        (string Name, ISymbol Symbol)[] values =
        [
            .. type.GetMembers().OfType<IFieldSymbol>().Where(static it => it.IsConst).OrderBy(AliasRank)
                .Select(static it => (Code.GivenName(it) ?? it.Name, (ISymbol)it)),
        ];
        _unit.RequireDistinct(values);
        string name = Code.Of(type);
        bool isNumeric = _unit.KeepsJsonFormat && type.Attribute("JsonConverter") is null;
        ISymbol marked = member is ITypeSymbol || JsonFormat.ConverterOf(member) is null ? type : member;
        if (_unit.KeepsJsonFormat && JsonFormat.ConverterOf(marked)
                == (isNumeric ? "JsonStringEnumConverter" : "JsonNumberEnumConverter")
            && _unit.Follows(marked, "JsonConverter"))
        {
            isNumeric = !isNumeric;
        }

        return $"{Code.Model}.Choice<{name}>("
            + $"[{Code.List(values.Select(it => $"({Code.Of(it.Name)}, {name}.@{it.Symbol.Name})"))}], "
            + $"static it => unchecked((long)it), static it => unchecked(({name})it), "
            + $"isFlags: {Code.Of(type.Attribute("Flags") is not null)}, isNumeric: {Code.Of(isNumeric)})";
    }

    private string? OfInstances(ITypeSymbol type, ISymbol member)
    {
        if (!_enumerations.TryGetValue(type, out Enumeration? found))
        {
            _enumerations[type] = found = _unit.CanUse(type) ? Enumeration.Of(type, _unit.Project) : null;
        }

        return found is null ? null : Declare(Code.Of(type), found.Write(_unit, () => OfAny(type, member)), out _);
    }

    private string OfCollection(ITypeSymbol type, CollectionKind kind, ISymbol member)
    {
        ITypeSymbol item = CollectionKind.ItemOf(type);
        string items;
        if (CollectionKind.IsArray(type))
        {
            items = Of(item, member);
        }
        else
        {
            var parts = ((INamedTypeSymbol)type).TypeArguments;
            items = $"{Code.Model}.Entry<{Code.List(parts.Select(Code.Of))}>("
                + $"{OfAny(parts[0], member)}, {Of(parts[1], member)})";
        }

        string types = $"<{Code.Of(type)}, {Code.Of(item)}>";
        string codec = $"{Code.Model}.Collection{types}({items}, {kind.ArgumentsFor(type)})";
        if (CollectionKind.HashTableOf(type, out ITypeSymbol key) is { } table && !_hashCodes.IsStable(key))
        {
            codec = $"{Code.Model}.Shuffled{types}({codec}, static it => (object)it is {table} {{ Count: > 1 }})";
        }

        if (!kind.HasComparer || type is not INamedTypeSymbol keyed)
        {
            return codec;
        }

        var source = new Comparers(_unit, Initializers, type, member);
        source.RequireOrder(kind.ComparedIn(keyed)[0]);
        codec = $"{Code.Model}.Compared{types}({codec}, {kind.ArgumentsFor(keyed, source)})";
        return source.IsDeclared ? $"{Code.Model}.Declared{types}({Declare(Code.Of(type), codec, out _)})" : codec;
    }
}
