using System;
using System.Collections.Generic;
using System.Linq;

namespace CoreEngine.Analyzers.Tests.StoredValues;

/// <param name="Subject">The member that a refusal must name, or null if any member or type will do.</param>
internal sealed record Edit(Release After, Field? Subject = null)
{
    internal string Name { get; init; } = "none";

    /// <summary>The manual promises that the new release reads all of the old one's data.</summary>
    internal bool IsSafe { get; init; }
}

/// <summary>The ordinary changes between two releases. Each gives null if the release has nothing to change.</summary>
internal sealed class Edits(Release release, TypeDraw draw, Random random)
{
    internal static readonly (string Name, bool IsSafe, Func<Edits, Edit?> Make)[] All =
    [
        ("add an optional member", true, static it => it.AddOptional()),
        ("add any member", false, static it => it.AddAny()),
        ("add a member that starts from a parameter", false, static it => it.AddCopy()),
        ("remove a member", false, static it => it.ChangeField(static _ => null)),
        ("rename a member", false, static it => it.ChangeField(static field => Renamed(field, false))),
        ("rename a member, keeping its stored name", true, static it => it.ChangeField(Kept)),
        ("reorder members", true, static it => it.ReorderFields()),
        ("change an initializer", false, static it => it.ChangeInitializer()),
        ("change a number's type", false, static it => it.RetypeWithin(Scalars.Numbers)),
        ("change a time's type", false, static it => it.RetypeWithin(Scalars.Times)),
        ("change to or from a string", false, static it => it.RetypeText()),
        ("change to any type", false, static it => it.RetypeAnyhow()),
        ("widen a number", true, static it => it.Retype(Widened)),
        ("allow null", true, static it => it.Retype(static type => [type with { IsNullable = true }])),
        ("forbid null", false, static it => it.Retype(static type => [type with { IsNullable = false }])),
        ("change a collection's kind", false, static it => it.Retype(OtherKinds)),
        ("change a comparer", false, static it => it.Retype(OtherComparers)),
        ("add a query that uses other comparers", true, static it => it.AddReport()),
        ("insert an enum value", true, static it => it.InsertChoice()),
        ("remove an enum value", false, static it => it.ChangeChoice(static _ => null)),
        ("rename an enum value", false, static it => it.ChangeChoice(static choice => Renamed(choice, false))),
        ("rename an enum value, keeping its stored name", true, static it => it.ChangeChoice(Kept)),
        ("reorder enum values", true, static it => it.ReorderChoices()),
        ("move an enum's alias", false, static it => it.MoveAlias()),
        ("add a subclass", true, static it => it.AddSubclass()),
        ("remove a subclass", false, static it => it.RemoveSubclass()),
        ("rename a subclass", false, static it => it.Change(IsSubclass, static type => Renamed(type, false))),
        ("rename a subclass, keeping its stored name", true, static it => it.Change(IsSubclass, Kept)),
        ("rename a type", true, static it => it.Change(static type => !IsSubclass(type), Unmarked)),
        ("change a class's form", true, static it => it.ChangeForm()),
        ("move types to a library with the attribute", true, static it => it.Move(Home.MarkedLibrary)),
        ("move types to a plain library", true, static it => it.Move(Home.PlainLibrary)),
    ];

    private static readonly Form[] ClassForms = [Form.Record, Form.PrivateFields, Form.Properties];

    private IEnumerable<(Declaration Owner, Field Field)> Fields =>
        release.Types.SelectMany(static it => it.Fields, static (owner, each) => (owner, each));

    internal Edit? Make((string Name, bool IsSafe, Func<Edits, Edit?> Make) kind) =>
        kind.Make(this) is { } edit ? edit with { Name = kind.Name, IsSafe = kind.IsSafe } : null;

    private static bool IsSubclass(Declaration type) => type.Base is not null;

    private static T Renamed<T>(T named, bool keepsStoredName)
        where T : Named => named with { Name = $"Renamed{named.Id}", StoredAs = keepsStoredName ? named.Name : null };

    private static T Kept<T>(T named)
        where T : Named => Renamed(named, true);

    private static Declaration Unmarked(Declaration type) => Renamed(type, false);

    private static IEnumerable<TypeUse> Widened(TypeUse type) =>
        type is ScalarType { Type.Name: nameof(SByte) or nameof(UInt16) or nameof(Int32) }
            ? [Scalars.Of<long>() with { IsNullable = type.IsNullable }]
            : [];

    private static IEnumerable<TypeUse> OtherKinds(TypeUse type) => type is CollectionType old
        ? TypeDraw.Collections.Select(name => old with { Name = name })
            .Select(static it => it.IsKeyed ? it : it with { Comparer = null })
        : [];

    private static IEnumerable<TypeUse> OtherComparers(TypeUse type) =>
        type is CollectionType old ? TypeDraw.Comparers.Select(name => old with { Comparer = name }) : [];

    /// <summary>The type with one of its parts replaced, in each possible way.</summary>
    private static IEnumerable<TypeUse> Variants(TypeUse type, Func<TypeUse, IEnumerable<TypeUse>> replace) =>
        replace(type).Concat(type switch
        {
            CollectionType all => Variants(all.Item, replace).Select(it => all with { Item = it }),
            PairType pair => Variants(pair.First, replace).Select(it => pair with { First = it })
                .Concat(Variants(pair.Second, replace).Select(it => pair with { Second = it })),
            _ => Enumerable.Empty<TypeUse>(),
        });

    private Edit? Change(Func<Declaration, bool> fits, Func<Declaration, Declaration> change) =>
        random.Pick(release.Types.Where(fits)) is { } type ? new(release.With(change(type))) : null;

    private Edit Add(Field field, Declaration? owner = null)
    {
        owner ??= random.Pick(release.Types.Where(static it => !it.IsEnum))!;
        return new(release.With(owner with { Fields = owner.Fields.Insert(random.Next(2), field) }), field);
    }

    private Edit AddOptional() => Add(random.Next(2) == 0
        ? new(draw.NextId(), draw.Type([]) with { IsNullable = true })
        : new(draw.NextId(), random.Pick(Scalars.All.Where(static it => it.IsConstant))!)
        {
            Initializer = random.Next(),
        });

    private Edit AddAny() => Add(draw.Field(draw.Type(release.Types.Where(static it => it.IsEnum))));

    private Edit? AddCopy() =>
        random.Pick(Fields.Where(it => it.Owner != release.Root && it.Owner.Form is not Form.Properties
            and not Form.Abstract && it.Field is { IsInitialized: false, Type: ScalarType { Type.IsArray: false } }))
            is ({ } owner, { } source)
            ? Add(new(draw.NextId(), source.Type) { CopyOf = source }, owner)
            : null;

    private Edit Replace(Declaration owner, Field old, Field? changed) => new(
        release.With(owner with
        {
            Fields = changed is null ? owner.Fields.Remove(old) : owner.Fields.Replace(old, changed),
        }),
        old);

    private Edit ChangeField(Func<Field, Field?> change)
    {
        (Declaration owner, Field field) = random.Pick(Fields);
        return Replace(owner, field, change(field));
    }

    private Edit? ReorderFields() =>
        Change(static it => it.Fields.Count > 1, static it => it with { Fields = it.Fields.Reverse() });

    private Edit? ChangeInitializer() =>
        random.Pick(Fields.Where(static it => it.Field.IsInitialized)) is ({ } owner, { } field)
            ? Replace(owner, field, field with { Initializer = random.Next(3) == 0 ? null : random.Next() })
            : null;

    private Edit? Retype(Func<TypeUse, IEnumerable<TypeUse>> replace) => random.Pick(
        from it in Fields
        where !it.Owner.IsLink(it.Field)
        from type in Variants(it.Field.Type, replace)
        where type != it.Field.Type && TypeDraw.IsValid(type)
        select (it.Owner, it.Field, type)) is ({ } owner, { } field, { } changed)
        ? Replace(owner, field, field with { Type = changed })
        : null;

    private Edit? RetypeWithin(ScalarType[] family) => Retype(type =>
        family.Contains(type with { IsNullable = false })
            ? family.Select(it => it with { IsNullable = type.IsNullable })
            : []);

    private Edit? RetypeText() => Retype(type => type == Scalars.Text ? [draw.Scalar()] : [Scalars.Text]);

    private Edit? RetypeAnyhow() => Retype(type => [draw.Type([]), new CollectionType("List", type, null)]);

    private Edit AddReport() => new(release with { HasReport = true });

    private Edit? InsertChoice() => Change(
        static it => it.IsEnum, it => it with { Choices = it.Choices.Insert(random.Next(3), new(draw.NextId())) });

    private Edit? ChangeChoice(Func<Choice, Choice?> change) => Change(static it => it.IsEnum, type =>
    {
        Choice old = random.Pick(type.Choices)!;
        return type with { Choices = change(old) is { } it ? type.Choices.Replace(old, it) : type.Choices.Remove(old) };
    });

    private Edit? ReorderChoices() => Change(
        static it => it.IsEnum,
        static it => it with { Choices = it.Choices.Reverse(), Alias = it.Alias is null ? null : (Index)0 });

    private Edit? MoveAlias() => Change(
        static it => it.Alias is not null, it => it with { Choices = it.Choices.Add(new(draw.NextId())) });

    private Edit? AddSubclass() => release.Types.Find(static it => it.Form == Form.Abstract) is { } parent
        ? new(release with { Types = release.Types.Add(draw.Subclass(parent)) })
        : null;

    private Edit? RemoveSubclass() => random.Pick(release.Types.Where(IsSubclass)) is { } type
        ? new(release with { Types = release.Types.Remove(type) })
        : null;

    private Edit? ChangeForm() => Change(
        it => it.IsClass && it != release.Root && !IsSubclass(it),
        it => it with { Form = random.Pick(ClassForms.Except([it.Form])) });

    private Edit Move(Home home) => new(release with { Home = home });
}
